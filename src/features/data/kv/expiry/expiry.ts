/**
 * Deletes values whose lifetime has ended. The author does so at the deadline. The other members
 * step in one after another, and only while the oldest overdue value stays undeleted, so that
 * usually one of them writes. Design: docs/internals/merging.md, "Lifetimes".
 */
import { settledWithin } from "../../../../core/concurrency.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import { authorBytes, peerIdOf } from "../../../../core/ids.ts";
import { invariant } from "../../../../core/invariant.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { registerKeyRef } from "../../../../crdt/register.ts";
import { decodeEntry, entryBytesUpperBound } from "../../../../state/format/entry.ts";
import { timestampMs } from "../../../../state/hybrid-clock.ts";
import { deadlineOf, expiryOf } from "../../../../state/lifetimes.ts";
import type { DeferredWrite } from "../../../../state/write.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { DeadlineIndex, type Queue, type Reminder } from "./deadline-index.ts";
import { ExpiryClock } from "./expiry-clock.ts";
import type { LiveEntry } from "../../../../state/storage/live-entries.ts";

type ExpiryDeps = Pick<
  FeatureContext,
  "clock" | "identity" | "log" | "metrics" | "node" | "state" | "store"
>;

type Overdue = Reminder & {
  readonly revision: bigint;
  readonly author: PeerId;
  readonly lifetimeMs: number;
  readonly deletion: DeferredWrite;
};

/** Passes are at least this far apart, so that neighbouring deadlines share a batch. */
const pauseMs = 200;
/** Timers miss the time asleep, so a pending deadline is checked this often. */
const checkMs = 5_000;
const pageKeys = 256;
/** A member waits for the deletions that it has missed, for a live author, and for its turn. */
const waitMs = { catchUp: 2_000, author: 30_000, turn: 10_000 };

export class Expiry {
  readonly #deps: ExpiryDeps;
  readonly #index: DeadlineIndex;
  readonly #time: ExpiryClock;
  readonly #stopped = new AbortController();
  /** The oldest overdue value of each queue, and since when it has been that. */
  readonly #oldest = new Map<Queue, { readonly revision: bigint; readonly sinceMs: number }>();
  #changed = Promise.withResolvers<void>();

  constructor(deps: ExpiryDeps) {
    this.#deps = deps;
    this.#index = new DeadlineIndex(deps.store, deps.identity.publicKey);
    this.#time = new ExpiryClock(deps);
  }

  /** Resolves after `stop`, and never rejects. */
  async run(): Promise<void> {
    const { clock, log, node } = this.#deps;
    const { signal } = this.#stopped;
    const unsubscribe = node.onChange(() => this.#changed.resolve());
    for (let restMs = pauseMs; !signal.aborted;) {
      try {
        await clock.sleep(restMs, signal);
        this.#changed = Promise.withResolvers();
        while (this.#index.follow()) await this.#breathe();
        const nextMs = Math.min(await this.#serve("own"), await this.#serve("others"));
        if (nextMs === Infinity) await this.#changed.promise;
        else await settledWithin(clock, Math.min(nextMs, checkMs), this.#changed.promise);
        restMs = pauseMs;
      } catch (error) {
        const { code, message: reason } = toCoterieError(error);
        // `status` reports a full or read-only disk, and reads hide overdue values meanwhile.
        const level = code === "STORE_FULL" || code === "STORE_READ_ONLY" ? "debug" : "warn";
        if (!signal.aborted && restMs === pauseMs)
          log[level]("could not expire keys; will retry", { reason });
        restMs = checkMs;
      }
    }
    unsubscribe();
    try {
      this.#index.follow({ isLast: true });
    } catch (error) {
      log.debug("could not save the index of deadlines", { reason: toCoterieError(error).message });
    }
  }

  /** Tells without loading a public value whether it may have to be hidden. An untrusted member forgets the reminders that are due. */
  mayBeOverdue(live: LiveEntry): boolean {
    return this.#deps.state.isUntrusted || this.#index.mayHaveLifetime(live);
  }

  stop(): void {
    this.#stopped.abort();
    this.#changed.resolve();
  }

  /** Deletes what is due in a queue, and returns how long the next pass can wait. */
  async #serve(queue: Queue): Promise<number> {
    for (;;) {
      const [first] = this.#index.reminders(queue, 1);
      if (first === undefined) return Infinity;
      if (this.#deps.state.isUntrusted) return this.#forgetDue(queue, first);
      const nowMs = this.#time.nowMs();
      if (first.deadlineMs > nowMs) return first.deadlineMs - nowMs;
      const oldest = this.#overdue(first, nowMs);
      if (oldest === undefined) {
        const obsolete = this.#page(queue, nowMs, (each) => !this.#overdue(each, nowMs));
        this.#index.remove(queue, obsolete);
      } else {
        if (!this.#time.canJudge(oldest.lifetimeMs)) return checkMs;
        const delayMs = this.#delayMs(oldest, nowMs);
        const leftMs = delayMs - this.#waitedMs(queue, oldest);
        if (leftMs > 0) return Math.min(leftMs, waitMs.catchUp);
        await this.#deleteUpTo(queue, Math.max(first.deadlineMs, nowMs - delayMs), nowMs);
        return 0;
      }
      await this.#breathe();
    }
  }

  /** An untrusted member leaves the deletions to the others, and its reads hide overdue values meanwhile. */
  #forgetDue(queue: Queue, { deadlineMs }: Reminder): number {
    const nowMs = this.#time.nowMs();
    if (deadlineMs > nowMs) return deadlineMs - nowMs;
    this.#index.remove(
      queue,
      this.#page(queue, nowMs, () => true),
    );
    return 0;
  }

  #waitedMs(queue: Queue, { revision }: Overdue): number {
    const nowMs = this.#deps.clock.monotonicMs();
    const known = this.#oldest.get(queue);
    if (known?.revision === revision) return nowMs - known.sinceMs;
    this.#oldest.set(queue, { revision, sinceMs: nowMs });
    return 0;
  }

  /** Members of earlier releases let their turns pass, so later turns follow ever faster. */
  #delayMs({ author, deadlineMs }: Overdue, nowMs: number): number {
    const { identity, node } = this.#deps;
    if (author === identity.peer) return nowMs - deadlineMs > checkMs ? waitMs.catchUp : 0;
    const running = node.members
      .present()
      .filter((peer) => !node.members.isDown(peer) && !node.members.isUntrusted(peer));
    const turn = running.filter((peer) => peer !== author && peer < identity.peer).length;
    const firstMs = running.includes(author) ? waitMs.author : waitMs.catchUp;
    return firstMs + waitMs.turn * Math.log2(1 + turn);
  }

  async #deleteUpTo(queue: Queue, lastMs: number, nowMs: number): Promise<void> {
    for (;;) {
      const values: Overdue[] = [];
      const page = this.#page(queue, lastMs, (reminder) => {
        const value = this.#overdue(reminder, nowMs);
        if (value === undefined) return true;
        if (!this.#time.canJudge(value.lifetimeMs)) return false;
        values.push(value);
        return true;
      });
      if (page.length === 0) return;
      for (const [namespace, some] of Map.groupBy(values, (value) => value.namespace)) {
        const writes = some.map(({ deletion }) => deletion);
        await this.#deps.node.write(namespace, writes, this.#stopped.signal);
      }
      this.#index.remove(queue, page);
      await this.#breathe();
    }
  }

  /** Returns the first reminders of a queue up to a deadline, for as long as `takes` holds. */
  #page(queue: Queue, lastMs: number, takes: (reminder: Reminder) => boolean): Reminder[] {
    const page = [...this.#index.reminders(queue, pageKeys)];
    const end = page.findIndex((each) => each.deadlineMs > lastMs || !takes(each));
    return end < 0 ? page : page.slice(0, end);
  }

  /** Returns undefined if the key no longer has the value that the reminder is about. */
  #overdue(reminder: Reminder, nowMs: number): Overdue | undefined {
    const { metrics, state } = this.#deps;
    const { namespace, key, deadlineMs } = reminder;
    const [live] = state.live(registerKeyRef(namespace, key));
    if (live === undefined || live.isDeletion) return undefined;
    const { revision, stamp } = live;
    const value = decodeEntry(live.encoded);
    if (deadlineOf(namespace, value, stamp) !== deadlineMs) return undefined;
    const entry = expiryOf(value, stamp);
    const deletion: DeferredWrite = {
      ...live.keyRef,
      bytes: entryBytesUpperBound(entry),
      onlyRemoves: true,
      make: ([current]) => {
        if (current?.revision !== revision) return undefined;
        // The index has chosen the key, and the entry that is about to be replaced must agree.
        const endMs = deadlineOf(namespace, decodeEntry(current.encoded), current.stamp);
        invariant((endMs ?? Infinity) <= nowMs, "a value expires only after its lifetime");
        return entry;
      },
      onAccepted: () => metrics.count("kv.expired"),
    };
    const author = peerIdOf(live.writer.subarray(0, authorBytes));
    return { ...reminder, revision, author, lifetimeMs: deadlineMs - timestampMs(stamp), deletion };
  }

  async #breathe(): Promise<void> {
    await this.#deps.store.congestion?.();
    await this.#deps.clock.sleep(0, this.#stopped.signal);
  }
}
