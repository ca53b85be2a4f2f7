/** Reads logs: their last items, and new ones as they arrive. */
import { createYielder } from "../../../core/concurrency.ts";
import { limits } from "../../../core/limits.ts";
import { changesOfKey, followChanges } from "../../../state/change-feed.ts";
import { decodeEntry } from "../../../state/format/entry.ts";
import type { KeyRef } from "../../../state/storage/tables.ts";
import { anyBody, epochOf } from "../../../state/write.ts";
import {
  itemsOf,
  type LogItem,
  logKeyRef,
  type LogPosition,
  LogTail,
  positionId,
  readLogTail,
  uncompactedEntries,
} from "../../../crdt/log.ts";
import { notRestored } from "../../../crdt/log-restore.ts";
import type { OpenNamespace } from "../../framework/namespace-resolver.ts";

type LogContext = Pick<OpenNamespace, "node" | "state" | "clock">;

/** The last items before a position, oldest first. `isWhole` is true if there are no older ones. */
export async function readTail(
  context: LogContext,
  namespace: string,
  key: string,
  options: { readonly limit: number; readonly before: LogPosition | undefined },
  signal: AbortSignal,
): Promise<{ items: readonly LogItem[]; isWhole: boolean }> {
  const tail = new LogTail({ ...options, bytesMax: limits.listBytesMax });
  await readEntries(context, logKeyRef(namespace, key), tail, signal);
  return tail.finish();
}

async function readEntries(
  { clock, state }: LogContext,
  keyRef: KeyRef,
  tail: LogTail,
  signal: AbortSignal,
): Promise<void> {
  const breathe = createYielder(clock);
  for (const _ of readLogTail(state, keyRef, tail)) {
    await breathe();
    signal.throwIfAborted();
  }
}

export type FollowedItem = LogItem & { readonly followsDeletion?: true };

/**
 * Yields the last `limit` items, then each new item as it arrives, wherever its place in the log is. Items of a checkpoint
 * are new only if they arrived within it, so items that are known on their own are remembered until a checkpoint lists them.
 */
export async function* followLog(
  context: LogContext,
  namespace: string,
  key: string,
  limit: number,
  signal: AbortSignal,
): AsyncGenerator<FollowedItem, void> {
  const { clock, state } = context;
  const keyRef = logKeyRef(namespace, key);
  const last = state.revision();
  // Each deletion opens a new epoch.
  let lastEpoch = anyBody(state.live(keyRef)) ? epochOf(state.live(keyRef)) : undefined;
  const tail = new LogTail({ limit, bytesMax: limits.listBytesMax, arrivedBy: last });
  const known = new RecentItems();
  const breathe = createYielder(clock);
  for (const entry of uncompactedEntries(state, keyRef)) {
    if (entry.revision > last) continue;
    tail.add(entry);
    for (const item of itemsOf(entry)) known.add(item);
    await breathe();
    signal.throwIfAborted();
  }
  await readEntries(context, keyRef, tail, signal);
  yield* tail.finish().items;
  for await (const { changes } of followChanges(context, last, changesOfKey(keyRef), signal)) {
    for (const change of changes) {
      const isCheckpoint = change.range !== undefined;
      const { epoch = 0n } = decodeEntry(change.encoded);
      const items = itemsOf(change);
      const isRestored = items[0]?.restorer !== undefined;
      // Another member may have restored the same items before.
      for (const item of isRestored ? notRestored(state, keyRef, items, change.revision) : items) {
        if (isCheckpoint && !isRestored && known.delete(item)) continue;
        if (!isCheckpoint) known.add(item);
        yield epoch === (lastEpoch ?? epoch) ? item : { ...item, followsDeletion: true };
        lastEpoch = epoch;
      }
    }
  }
}

const recentItemsMax = 65_536;

/** The ids of items; drops the oldest first. */
class RecentItems {
  readonly #ids = new Set<string>();

  add(item: LogItem): void {
    this.#ids.add(positionId(item));
    const [oldest] = this.#ids;
    if (this.#ids.size > recentItemsMax && oldest !== undefined) this.#ids.delete(oldest);
  }

  /** True if it was there. */
  delete(item: LogItem): boolean {
    return this.#ids.delete(positionId(item));
  }
}
