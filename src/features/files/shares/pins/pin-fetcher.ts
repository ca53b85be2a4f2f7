/**
 * Fetches what pins lack: the current versions of a followed name, and everything after a restore.
 * A pin moves only once all of its new versions are on disk.
 */
import { backoffDelayMs } from "../../../../core/backoff.ts";
import { type CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { parseRootCid } from "../../transfer/cid.ts";
import { freeSpaceOf } from "../copies/free-space.ts";
import { fileLimits } from "../limits.ts";
import { damagedCopyError } from "../copies/local-copies.ts";
import { OnlineDag, type OpenDagOptions } from "../online-dag.ts";
import type { ReplicatorDeps } from "../copies/replicator.ts";
import type { PinView } from "../schemas.ts";
import type { Pins } from "./pins.ts";

type PinFetcherDeps = ReplicatorDeps & { readonly pins: Pins };
type FetchOptions = Pick<OpenDagOptions, "signal" | "onFetched">;

/** A pin, and the roots that it should have. */
type Task = { readonly key: string; readonly pin: PinView; readonly roots: readonly string[] };

type Failure = {
  readonly error: CoterieError;
  readonly attempts: number;
  /** In monotonic time. */
  readonly failedMs: number;
  readonly retryAtMs: number;
  readonly freeBytes: number;
};

/** Without an error, the pin waits for a connection that is not metered. */
export type StalledPin = {
  readonly pin: PinView;
  readonly error: CoterieError | undefined;
  readonly ageMs: number;
};

export class PinFetcher {
  readonly #deps: PinFetcherDeps;
  readonly #online: OnlineDag;
  readonly #failures = new Map<string, Failure>();
  #running: { readonly key: string; readonly cancel: AbortController } | undefined;

  constructor(deps: PinFetcherDeps) {
    this.#deps = deps;
    this.#online = new OnlineDag(deps);
  }

  get stalled(): StalledPin[] {
    const nowMs = this.#deps.clock.monotonicMs();
    return this.#tasks()
      .map(({ key, pin }) => {
        const { error, failedMs = nowMs } = this.#failures.get(key) ?? {};
        return { pin, error, ageMs: nowMs - failedMs };
      })
      .filter(({ error }) => error !== undefined || this.#deps.concurrent() === 0);
  }

  /** Fetches the current versions of a name, and follows it from then on. */
  async follow(name: string, options: FetchOptions): Promise<void> {
    if (this.#deps.pins.fault !== undefined) throw this.#deps.pins.fault;
    const roots = this.#currentRoots(name);
    await this.#fetch(name, roots, options);
    await this.#deps.pins.follow(name, roots);
  }

  /** Stops a transfer whose pin was removed. */
  onUnpinned(): void {
    if (!this.#tasks().some(({ key }) => key === this.#running?.key)) this.#running?.cancel.abort();
  }

  /** Rounds must not overlap. */
  async round(signal: AbortSignal): Promise<void> {
    const keys = new Set(this.#tasks().map(({ key }) => key));
    for (const key of this.#failures.keys()) if (!keys.has(key)) this.#failures.delete(key);
    for (const key of keys) {
      if (this.#deps.concurrent() === 0 || signal.aborted) return;
      // Pins and shares may have changed during the previous transfer.
      const task = this.#isDue(key) && this.#tasks().find((each) => each.key === key);
      if (task) await this.#attempt(task, signal);
    }
  }

  #tasks(): Task[] {
    const groups = Map.groupBy(this.#deps.pins.list(), (pin) => (pin.follows ? pin.name : pin));
    return [...groups.values()].flatMap((group) => {
      const pin = group[0]!;
      const pinned = group.map(({ root }) => root).toSorted();
      const current = pin.follows && pin.name !== null ? this.#currentRoots(pin.name) : [];
      const roots = current.length > 0 ? current : pinned;
      const isDone = roots.join() === pinned.join() && group.every(({ isHere }) => isHere);
      return isDone ? [] : { key: `${roots.join()} ${pin.name}`, pin, roots };
    });
  }

  #currentRoots(name: string): string[] {
    return [...new Set(this.#deps.shares.get(name).map(({ root }) => root))].toSorted();
  }

  #isDue(key: string): boolean {
    const { blocks, clock } = this.#deps;
    const failure = this.#failures.get(key);
    if (failure === undefined) return true;
    const isFull =
      failure.error.code === "FILES_QUOTA" && freeSpaceOf(blocks.usage()).free <= failure.freeBytes;
    return clock.monotonicMs() >= failure.retryAtMs + (isFull ? fileLimits.updateRetryMs : 0);
  }

  async #attempt({ key, pin, roots }: Task, stopped: AbortSignal): Promise<void> {
    const { blocks, clock, concurrent, log, pins } = this.#deps;
    const cancel = new AbortController();
    const signal = AbortSignal.any([stopped, cancel.signal]);
    const freeBytes = freeSpaceOf(blocks.usage()).free;
    const onFetched = (): void => {
      if (concurrent() === 0) cancel.abort();
    };
    this.#running = { key, cancel };
    try {
      await this.#fetch(pin.name, roots, { signal, onFetched });
      await pins.advance(pin, roots);
    } catch (thrown) {
      if (signal.aborted) return;
      const error = toCoterieError(thrown);
      const attempts = this.#failures.get(key)?.attempts ?? 0;
      const { replicatorBackoffMs, replicatorBackoffMsMax } = fileLimits;
      const retryMs = backoffDelayMs(attempts, replicatorBackoffMs, replicatorBackoffMsMax);
      const failedMs = clock.monotonicMs();
      const retryAtMs = failedMs + retryMs;
      this.#failures.set(key, { error, attempts: attempts + 1, failedMs, retryAtMs, freeBytes });
      log.warn("could not fetch a pin", { pin: pin.name ?? pin.root, reason: error.message });
    } finally {
      this.#running = undefined;
    }
  }

  /** Leaves all roots pinned in the block store. After a failure, new ones are only cached. */
  async #fetch(name: string | null, roots: readonly string[], options: FetchOptions) {
    const { blocks, held, local, pins, shares } = this.#deps;
    const current = name === null ? [] : shares.get(name);
    const pinned = pins.list().findLast((pin) => pin.name === name);
    // At best, the update reuses every block of the pinned version.
    const reusedBytes = pinned?.bytes ?? 0;
    const opened: string[] = [];
    try {
      for (const root of roots) {
        const cid = parseRootCid(root);
        const share = current.find((each) => each.root === root);
        const bytes = share && share.bytes - reusedBytes;
        await this.#online.open(cid, { ...options, reason: "pinned", bytes });
        opened.push(root);
        if (!(await local.canReplace(cid, parseRootCid(pinned?.root ?? root), options.signal))) {
          blocks.markIncomplete(cid);
          throw damagedCopyError(cid);
        }
      }
      for (const share of current) if (roots.includes(share.root)) held.add(share.root, share.name);
    } catch (error) {
      for (const root of opened.filter((one) => !pins.list().some((pin) => pin.root === one))) {
        await blocks.retain(parseRootCid(root), "cached");
        blocks.release(parseRootCid(root), "pinned");
      }
      throw error;
    }
  }
}
