/**
 * The wait of one write for its copies. It asks as few members as it needs until they have flushed it, and one more for each that is slow
 * or fails. The first question may deliver the write; otherwise replication does.
 */
import type QuickLRU from "quick-lru";
import { backoffDelayMs } from "../core/backoff.ts";
import { createYielder } from "../core/concurrency.ts";
import { toCoterieError } from "../core/errors.ts";
import { invariant } from "../core/invariant.ts";
import type { PeerId } from "../core/ports.ts";
import type { KeyRef } from "../state/storage/tables.ts";
import type { Auditor, Contact, DurabilityDeps } from "./auditor.ts";
import { type DataSet, Obstacle } from "./data-set.ts";
import type { EntryQuestions } from "./entry-questions.ts";
import { durabilityLimits } from "./limits.ts";
import { RollCall } from "./last-exchange.ts";
import { memberTurns } from "./sync-run.ts";

export type CopiesRequest = {
  /** Get it before the write, so that it stands for the copy that was written to. */
  readonly data: DataSet;
  readonly keys: readonly KeyRef[];
  /** @internal The write's batches, as far as they may leave. */
  readonly bundles?: readonly Uint8Array[];
  /** The number of other members that must confirm. */
  readonly copies: number;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
};

export type UnconfirmedHolder = {
  readonly peer: PeerId;
  readonly contact: Contact;
  /** Why its copy does not count, if it has said so. */
  readonly reason: string | undefined;
};

export type CopiesResult = {
  /** `blocked`: too few members can confirm, however long the write waits. */
  readonly outcome: "copied" | "timeout" | "blocked";
  readonly confirmed: number;
  readonly unconfirmed: readonly UnconfirmedHolder[];
};

export type CopyWaitDeps = DurabilityDeps & {
  readonly auditor: Auditor;
  readonly questions: EntryQuestions;
  /** When each member last kept a write waiting in vain. Later writes ask it last. */
  readonly laggedMs: QuickLRU<PeerId, number>;
  readonly roundTripMs: (peer: PeerId) => number;
  readonly stopped: AbortSignal;
};

type Attempt = {
  /** See `DataSet.holders`. */
  readonly copy: string;
  /** From then on, another member is asked as well. */
  readonly overdueMs: number;
  state: "asking" | "failing" | "confirmed";
  reason?: string | undefined;
};

const stepMs = 50;
const pollMsMax = 500;
/** A member that has not confirmed within this time counts as slow, and one more is asked. */
export const patienceMs = 250;
/** Once many members have not confirmed, the cause is probably here, and dials will not help. */
const latePatienceMs = 2_000;

const isLagging = ({ state, overdueMs }: Attempt, nowMs: number): boolean =>
  state === "failing" || (state === "asking" && nowMs >= overdueMs);

export class CopyWait {
  readonly #deps: CopyWaitDeps;
  readonly #request: CopiesRequest;
  readonly #attempts = new Map<PeerId, Attempt>();
  #rollCall: RollCall | undefined;
  #wake: (() => void) | undefined;

  constructor(deps: CopyWaitDeps, request: CopiesRequest) {
    this.#deps = deps;
    this.#request = request;
  }

  async run(): Promise<CopiesResult> {
    const { clock, stopped } = this.#deps;
    const { copies, data, signal, timeoutMs } = this.#request;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    let entries: Uint8Array[] | undefined;
    try {
      for (;;) {
        signal.throwIfAborted();
        stopped.throwIfAborted();
        entries ??= await this.#describe();
        const holders = data.holders();
        for (const [peer, { copy }] of this.#attempts)
          if (holders.get(peer) !== copy) this.#attempts.delete(peer);
        const unconfirmed = this.#unconfirmedOf(holders);
        const counts = { confirmed: holders.size - unconfirmed.length, unconfirmed };
        if (counts.confirmed >= copies) {
          invariant(
            this.#countAnswersOf(holders) >= copies,
            "each copy that counts has confirmed the write",
          );
          return { outcome: "copied", ...counts };
        }
        if (this.#isBlocked(counts)) return { outcome: "blocked", ...counts };
        if (clock.monotonicMs() >= deadlineMs) return { outcome: "timeout", ...counts };
        if (entries !== undefined) this.#askMore(holders, entries);
        await this.#untilNextStep();
      }
    } finally {
      this.#end();
    }
  }

  /** The live entries of the keys are the write itself, or have replaced it. */
  async #describe(): Promise<Uint8Array[] | undefined> {
    const { data, keys } = this.#request;
    const breathe = createYielder(this.#deps.clock);
    const entries: Uint8Array[] = [];
    for (const key of keys) {
      const described = data.describeKey?.(key);
      if (described === undefined) return undefined;
      for (const entry of described) entries.push(entry);
      await breathe();
    }
    return entries;
  }

  #unconfirmedOf(holders: ReadonlyMap<PeerId, string>): UnconfirmedHolder[] {
    return [...holders.keys()].flatMap((peer) => {
      const attempt = this.#attempts.get(peer);
      if (attempt?.state === "confirmed") return [];
      return { peer, contact: this.#deps.auditor.contactOf(peer), reason: attempt?.reason };
    });
  }

  /** Counts the confirmations that came from the copies that these members have now. */
  #countAnswersOf(holders: ReadonlyMap<PeerId, string>): number {
    return [...this.#attempts].filter(
      ([peer, { copy, state }]) => state === "confirmed" && holders.get(peer) === copy,
    ).length;
  }

  /** As in `sync`, a roll call first rules out that a holder has just joined. */
  #isBlocked({ confirmed, unconfirmed }: Omit<CopiesResult, "outcome">): boolean {
    const { copies, data, signal } = this.#request;
    if (confirmed + unconfirmed.length >= copies || data.hasFixedHolders !== true) return false;
    if (this.#rollCall === undefined) {
      const inTurn = memberTurns(signal);
      this.#rollCall = new RollCall({
        ...this.#deps,
        goal: { copies, members: [] },
        // A roll call that fails never completes, and the write then waits for its timeout.
        inTurn: (peer, work) => void Promise.allSettled([inTurn(peer, work)]),
        onProgress: () => undefined,
        signal,
      });
    }
    return this.#rollCall.step();
  }

  #askMore(holders: ReadonlyMap<PeerId, string>, entries: readonly Uint8Array[]): void {
    const { auditor, clock, roundTripMs } = this.#deps;
    const nowMs = clock.monotonicMs();
    const lagging = [...this.#attempts.values()].filter((each) => isLagging(each, nowMs)).length;
    const wanted = this.#request.copies + lagging - this.#attempts.size;
    if (wanted <= 0) return;
    const candidates = [...holders]
      .filter(([peer]) => !this.#attempts.has(peer) && auditor.contactOf(peer) !== "offline")
      .map(([peer, copy]) => ({ peer, copy, rank: this.#rankOf(peer), ms: roundTripMs(peer) }))
      .toSorted((a, b) => a.rank - b.rank || a.ms - b.ms);
    const waitMs = lagging < durabilityLimits.spareMembersMax ? patienceMs : latePatienceMs;
    for (const { peer, copy } of candidates.slice(0, wanted)) {
      const attempt: Attempt = { copy, overdueMs: nowMs + waitMs, state: "asking" };
      this.#attempts.set(peer, attempt);
      void this.#poll(peer, attempt, entries);
    }
  }

  /** Neighbours come first, then members that need a dial, then those that have just failed. */
  #rankOf(peer: PeerId): number {
    const { auditor, clock, laggedMs, members } = this.#deps;
    const sinceLagMs = clock.monotonicMs() - (laggedMs.get(peer) ?? -Infinity);
    if (sinceLagMs < durabilityLimits.failureMs || auditor.contactOf(peer) !== "online") return 2;
    return members.isConnected(peer) ? 0 : 1;
  }

  async #poll(peer: PeerId, attempt: Attempt, all: readonly Uint8Array[]): Promise<void> {
    const { clock, log, questions } = this.#deps;
    const { data } = this.#request;
    const isWanted = (): boolean => this.#attempts.get(peer) === attempt;
    const undelivered = data.takesDeliveries?.(peer) ? [...(this.#request.bundles ?? [])] : [];
    let entries = all;
    for (let misses = 0; isWanted(); misses++) {
      try {
        const bundles = undelivered.splice(0);
        const rest = await questions.unconfirmed(peer, { data, entries, bundles, isWanted });
        attempt.state = rest.length === 0 ? "confirmed" : "asking";
        attempt.reason = undefined;
        if (attempt.state === "confirmed") return this.#wake?.();
        if (rest.length < entries.length) misses = 0;
        else if (isWanted() && isLagging(attempt, clock.monotonicMs())) data.hurry?.(peer);
        entries = rest;
      } catch (error) {
        const { code, message: reason } = toCoterieError(error);
        log.debug("a member did not confirm a write", { peer, code, reason });
        attempt.state = "failing";
        attempt.reason = error instanceof Obstacle ? reason : undefined;
        entries = all; // The member may come back with another disk.
        this.#wake?.();
      }
      const firstMs = attempt.state === "failing" ? stepMs : 0.5;
      await clock.sleep(Math.floor(backoffDelayMs(misses, firstMs, pollMsMax)));
    }
  }

  async #untilNextStep(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#wake = resolve;
    const cancel = this.#deps.clock.after(stepMs, resolve);
    await promise;
    cancel();
  }

  #end(): void {
    const { clock, laggedMs } = this.#deps;
    const nowMs = clock.monotonicMs();
    for (const [peer, attempt] of this.#attempts) {
      if (attempt.state === "confirmed") laggedMs.delete(peer);
      else if (isLagging(attempt, nowMs)) laggedMs.set(peer, nowMs);
    }
    this.#attempts.clear();
    this.#rollCall?.release();
  }
}
