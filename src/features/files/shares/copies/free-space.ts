/**
 * The space that members offer for replicas. Each member writes its own in `members/<peer id>/files` of namespace `sys`,
 * which no other member can change.
 */
import { existsSync } from "node:fs";
import { BackgroundTask } from "../../../../core/background-task.ts";
import { encodeUtf8 } from "../../../../core/codec.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { alignedDelayMs } from "../../../../core/ticks.ts";
import { parseJsonFields } from "../../../../core/value.ts";
import { memberKey } from "../../../../membership/metadata.ts";
import type { State } from "../../../../state/state.ts";
import { getRegister, registerEntry } from "../../../../crdt/register.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { weightOf } from "./allocation.ts";
import { fileLimits } from "../limits.ts";
import type { FilesUsage } from "../schemas.ts";

/** In bytes. `free` includes what is only cached. */
export type FreeSpace = { readonly quota: number; readonly free: number };

const namespace = "sys";
const checkMs = 5_000;

export type FreeSpaceDeps = Pick<FeatureContext, "clock" | "log" | "identity" | "node" | "state">;

/**
 * Publishes this node's free space when it changes: large changes within seconds, small ones once a minute. A failed
 * write is repeated at the next check. Resolves after the first check with a function that stops it.
 */
export async function publishFreeSpace(
  deps: FreeSpaceDeps,
  current: () => FreeSpace,
): Promise<() => void> {
  const { clock, identity, state } = deps;
  let published = readFreeSpace(state, identity.peer);
  let publishedMs = Number.NEGATIVE_INFINITY;
  const check = async (): Promise<void> => {
    task.within(alignedDelayMs(clock, checkMs));
    const next = current();
    const isDue = clock.monotonicMs() - publishedMs >= fileLimits.freeSpaceIntervalMs;
    const isNews = isLargeChange(published, next) || (isDue && !isSame(published, next));
    if (isNews && (await writeFreeSpace(deps, next))) {
      published = next;
      publishedMs = clock.monotonicMs();
    }
  };
  const task = new BackgroundTask(deps, { failure: "could not check the free space", work: check });
  await task.run();
  return () => void task.stop();
}

/** A new node has no blocks, so it can publish its free space before the feature starts. */
export async function publishFirstFreeSpace(
  deps: FreeSpaceDeps,
  blocksFolder: string,
  quota: number,
): Promise<void> {
  if (existsSync(blocksFolder) || readFreeSpace(deps.state, deps.identity.peer)) return;
  await writeFreeSpace(deps, { quota, free: quota });
}

/** Resolves with false if the write failed. */
async function writeFreeSpace(
  { log, identity, node }: FreeSpaceDeps,
  space: FreeSpace,
): Promise<boolean> {
  const value = { kind: "json", bytes: encodeUtf8(JSON.stringify(space)) } as const;
  try {
    await node.write(namespace, [registerEntry(freeSpaceKey(identity.peer), value)]);
    return true;
  } catch (error) {
    const { code, message } = toCoterieError(error);
    log.debug("could not publish the free space", { code, reason: message });
    return false;
  }
}

/** Undefined if the member has published none, or nothing valid. */
export function readFreeSpace(state: State, peer: PeerId): FreeSpace | undefined {
  const record = getRegister(state, namespace, freeSpaceKey(peer));
  if (record === undefined) return undefined;
  const { quota, free } = parseJsonFields(record.value.bytes) ?? {};
  return isByteCount(quota) && isByteCount(free) && free <= quota ? { quota, free } : undefined;
}

/** The free space of each member, which is read once and after it changed. */
export class FreeSpaceCache {
  readonly #state: State;
  readonly #known = new Map<PeerId, FreeSpace | undefined>();
  readonly #listeners = new Set<() => void>();

  constructor({ node, state }: Pick<FeatureContext, "node" | "state">) {
    this.#state = state;
    node.onChange((keys) => {
      for (const { key } of keys) {
        const [, peer] = /^members\/([^/]+)\/files$/.exec(key) ?? [];
        if (peer === undefined) continue;
        const before = this.#known.get(peer);
        this.#known.delete(peer);
        const isSameWeight = weightOf(before?.free ?? 0) === weightOf(this.get(peer)?.free ?? 0);
        if (!isSameWeight) for (const listener of this.#listeners) listener();
      }
    }, namespace);
  }

  /** Calls `listener` when a member's weight in `allocationOf` changes; the returned function unsubscribes. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  get(peer: PeerId): FreeSpace | undefined {
    return this.#known.getOrInsertComputed(peer, () => readFreeSpace(this.#state, peer));
  }
}

export function freeSpaceOf({ quotaBytes, liveBytes, cachedBytes }: FilesUsage): FreeSpace {
  return { quota: quotaBytes, free: Math.max(0, quotaBytes - liveBytes + cachedBytes) };
}

function freeSpaceKey(peer: PeerId): string {
  return `${memberKey(peer)}/files`;
}

function isByteCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function isSame(one: FreeSpace | undefined, other: FreeSpace): boolean {
  return one?.quota === other.quota && one.free === other.free;
}

function isLargeChange(from: FreeSpace | undefined, to: FreeSpace): boolean {
  if (from === undefined) return true;
  const least = Math.max(from.quota, to.quota) * fileLimits.freeSpaceChangeMin;
  return Math.abs(to.free - from.free) > least || Math.abs(to.quota - from.quota) > least;
}
