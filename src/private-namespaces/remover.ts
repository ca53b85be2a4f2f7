/**
 * Deletes this node's copies of removed scopes. Each step follows from `sys` and the stores, so after a crash it starts over.
 *
 *  1. Another member's removal waits until a peer's roster was fetched after it, which may show that its author was demoted.
 *  2. The removal is on disk before a store goes.
 *  3. A copy is kept until its user restores or purges it, if it has values that the manager may not have seen, or stores that were set
 *     aside.
 *  4. Any other copy with keys is retained for the days of history, which this node counts by its retention clock.
 */
import { BackgroundTask } from "../core/background-task.ts";
import { backoffDelayMs } from "../core/backoff.ts";
import { toCoterieError } from "../core/errors.ts";
import { invariant } from "../core/invariant.ts";
import type { Clock, Log, PeerId } from "../core/ports.ts";
import type { HistoryLimits } from "../history/history.ts";
import type { RetentionClock } from "../history/retention-clock.ts";
import type { ClosedCopy } from "./closed-copies.ts";
import type { ScopeId } from "./genesis.ts";
import type { HeldScope } from "./held-scope.ts";
import { scopeLimits } from "./limits.ts";
import type { Policies } from "./policies.ts";
import type { Policy } from "./policy.ts";
import { unseenValues } from "./removal.ts";
import { hasKeys, markRetained, retainedSinceMs } from "./retention.ts";

export type RemoverDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly self: PeerId;
  readonly policies: Policies;
  readonly held: ReadonlyMap<ScopeId, HeldScope>;
  readonly closed: ReadonlyMap<ScopeId, ClosedCopy>;
  /** Moves a copy from `closed` to `held`, if it can. */
  readonly open: (id: ScopeId) => void;
  readonly closeUnused: () => Promise<void>;
  readonly historyLimits?: HistoryLimits;
  readonly retention: Pick<RetentionClock, "nowMs" | "startOf">;
  /** Of the public state. */
  readonly flushed: () => Promise<void>;
  /** Asks for a session that ends in `onRosterFetched`. */
  readonly fetchRoster: () => void;
  readonly purge: (id: ScopeId) => Promise<void>;
  readonly unjoin: (policy: Policy) => Promise<void>;
  readonly onRetained: () => void;
};

type Progress =
  | { readonly step: "unchecked"; readonly sinceMs: number }
  | { readonly step: "due" }
  | { readonly step: "kept"; readonly reason: string }
  | { readonly step: "failed"; readonly reason: string; readonly retryAtMs: number };

/** Timers stand still while a machine sleeps, so the days are checked this often. */
const retainedPollMs = 3_600_000;
const writingPollMs = 20;
/** The peers may be busy with other sessions. The wait doubles. */
const fetchAgainMs = 500;

export class Remover {
  /** How long a copy is retained; 0 if the history is off. */
  readonly retentionMs: number;
  readonly #deps: RemoverDeps;
  readonly #task: BackgroundTask;
  readonly #progress = new Map<ScopeId, Progress>();
  #rosterFetches = 0;
  /** True if a copy is due by the wall clock, which a neighbour may yet confirm. */
  #awaitsNeighbour = false;

  constructor(deps: RemoverDeps) {
    this.#deps = deps;
    this.retentionMs = deps.historyLimits?.bytes ? deps.historyLimits.ageMs : 0;
    this.#task = new BackgroundTask(deps, {
      failure: "could not delete removed namespaces",
      work: () => this.#work(),
    });
  }

  stop(): void {
    void this.#task.stop();
  }

  /** Why the copy of a removed scope is still here. Undefined while it is retained or being deleted. */
  obstacleOf(id: ScopeId): string | undefined {
    const progress = this.#progress.get(id);
    if (progress?.step === "unchecked") return "no member has confirmed the removal yet";
    return progress && "reason" in progress ? progress.reason : undefined;
  }

  /** When a retained copy goes, in Unix ms. Undefined for any other copy. */
  retainedUntilMs(id: ScopeId): number | undefined {
    const sinceMs = this.#retainedSinceMs(id);
    return sinceMs === undefined
      ? undefined
      : this.#deps.retention.startOf(sinceMs) + this.retentionMs;
  }

  #retainedSinceMs(id: ScopeId): number | undefined {
    const [held, closed] = [this.#deps.held.get(id), this.#deps.closed.get(id)];
    const removal = (held ?? closed) && this.#deps.policies.get(id)?.removal;
    if (removal === undefined) return undefined;
    if (held === undefined)
      return closed!.position === removal.position ? closed!.sinceMs : undefined;
    return hasOtherStores(held) ? undefined : retainedSinceMs(held.current, removal);
  }

  /** Lets a kept copy go after the days of history, since its user has restored the values that the manager had not seen. */
  onRestored(id: ScopeId): void {
    const held = this.#deps.held.get(id);
    if (held === undefined || !this.#isRemoved(id)) return;
    this.#retain(held);
    this.update();
  }

  /** Call this when the reason for keeping a copy may have ended. */
  reconsider(id: ScopeId): void {
    if (this.#progress.get(id)?.step === "kept") this.#progress.set(id, { step: "due" });
    this.update();
  }

  /** Call this when the policies have changed. */
  update(): void {
    if (this.#task.signal.aborted) return;
    const hasWork = this.#progress.size + this.#deps.closed.size > 0;
    if (hasWork || this.#unfinished().length > 0) this.#task.within(0);
  }

  /** Resolves once a peer's roster was fetched after the call, and the public state is on disk. It guards other deletions as steps 1 and 2 do. */
  async checkRoster(signal: AbortSignal): Promise<void> {
    const { clock, fetchRoster, flushed } = this.#deps;
    for (let retry = 0, before = this.#rosterFetches; this.#rosterFetches === before; retry++) {
      fetchRoster();
      await clock.sleep(backoffDelayMs(retry, fetchAgainMs, scopeLimits.removal.retryMs), signal);
    }
    await flushed();
  }

  onRosterFetched(): void {
    this.#rosterFetches++;
    for (const [id, { step }] of this.#progress) {
      if (step !== "unchecked") continue;
      this.#progress.set(id, { step: "due" });
      this.#task.within(0);
    }
  }

  onClockCompared(): void {
    if (this.#awaitsNeighbour) this.#task.within(0);
  }

  #unfinished(): Policy[] {
    const { held, policies, self } = this.#deps;
    // A node without copies need not evaluate the policies at each change of the roster.
    const isJoined = policies.registersOf(self).some(({ name }) => name === "joined");
    if (held.size === 0 && !isJoined) return [];
    return policies.removed().filter(({ id, joined }) => held.has(id) || joined.has(self));
  }

  async #work(): Promise<void> {
    const { closed, closeUnused, open } = this.#deps;
    this.#awaitsNeighbour = false;
    for (const id of closed.keys()) {
      if (this.#staysRetained(id)) continue;
      open(id);
      // After a long absence, all are due. Each goes before the next one is opened.
      if (this.#isRemoved(id)) await this.#advance(this.#deps.policies.get(id)!);
    }
    const unfinished = this.#unfinished();
    for (const id of this.#progress.keys())
      if (!unfinished.some((policy) => policy.id === id)) this.#progress.delete(id);
    for (const policy of unfinished) await this.#advance(policy);
    await closeUnused();
  }

  /** True if the copy has days of history left. It then looks again in time. */
  #staysRetained(id: ScopeId): boolean {
    const { clock, retention } = this.#deps;
    const nowMs = retention.nowMs();
    const untilMs = this.retainedUntilMs(id) ?? nowMs;
    if (untilMs <= nowMs) return false;
    this.#awaitsNeighbour ||= untilMs <= clock.wallMs();
    this.#task.within(Math.min(untilMs - nowMs, retainedPollMs));
    return true;
  }

  async #advance(policy: Policy): Promise<void> {
    const { clock, fetchRoster, log, self } = this.#deps;
    const { id, removal } = policy;
    if (!this.#isRemoved(id)) return;
    const nowMs = clock.monotonicMs();
    const isChecked = removal!.author === self || this.retainedUntilMs(id) !== undefined;
    const first: Progress = isChecked ? { step: "due" } : { step: "unchecked", sinceMs: nowMs };
    const progress = this.#progress.getOrInsert(id, first);
    if (progress.step === "kept" && this.retainedUntilMs(id) === undefined) return;
    if (progress.step === "unchecked") {
      fetchRoster();
      return this.#task.within(
        Math.min(nowMs - progress.sinceMs + fetchAgainMs, scopeLimits.removal.retryMs),
      );
    }
    if (progress.step === "failed" && nowMs < progress.retryAtMs)
      return this.#task.within(progress.retryAtMs - nowMs);
    try {
      await this.#follow(policy);
    } catch (error) {
      if (!this.#isRemoved(id)) return;
      const { message: reason } = toCoterieError(error);
      const retryAtMs = clock.monotonicMs() + scopeLimits.removal.retryMs;
      if (progress.step === "due")
        log.warn("could not delete a removed namespace; will retry", { id, reason });
      this.#progress.set(id, { step: "failed", reason, retryAtMs });
      this.#task.within(scopeLimits.removal.retryMs);
    }
  }

  #isRemoved(id: ScopeId): boolean {
    return !this.#task.signal.aborted && this.#deps.policies.get(id)?.removal !== undefined;
  }

  async #follow(policy: Policy): Promise<void> {
    const { flushed, held, self, unjoin } = this.#deps;
    const { id } = policy;
    await flushed();
    const copy = held.get(id);
    if (copy?.isWriting) return this.#task.within(writingPollMs);
    const reason = copy && (await this.#reasonToKeep(copy, policy));
    if (!this.#isRemoved(id)) return;
    if (reason === undefined && copy && held.has(id)) await this.#expire(copy);
    if (policy.joined.has(self)) await unjoin(policy);
    this.#progress.set(id, reason === undefined ? { step: "due" } : { step: "kept", reason });
  }

  async #reasonToKeep(held: HeldScope, policy: Policy): Promise<string | undefined> {
    const { clock, self } = this.#deps;
    if (hasOtherStores(held)) return "it has writes that the writers refused";
    if (this.retainedUntilMs(held.id) !== undefined) return undefined;
    if (!policy.members().includes(self)) return "this node is no longer a member";
    for (const values of unseenValues(held.current, policy, self)) {
      if (values.length > 0) return "it has writes that the manager may not have seen";
      await clock.sleep(0);
    }
    return undefined;
  }

  /** Begins the days of history, and deletes the copy once they have passed. */
  async #expire(held: HeldScope): Promise<void> {
    const { log, policies, purge } = this.#deps;
    const { id } = held;
    if (this.retentionMs > 0 && hasKeys(held.current)) {
      this.#retain(held);
      if (this.#staysRetained(id)) return;
    }
    const policy = policies.get(id)!;
    const { author } = policy.removal!;
    invariant(policy.isManager(author), "only a manager removes a namespace");
    await purge(id);
    log.info("deleted a removed namespace", { name: policy.genesis.name, id, by: author });
  }

  #retain({ id, current }: HeldScope): void {
    const { clock, onRetained, policies } = this.#deps;
    const removal = policies.get(id)!.removal!;
    if (retainedSinceMs(current, removal) !== undefined) return;
    markRetained(current, removal, clock.wallMs());
    onRetained();
  }
}

const hasOtherStores = ({ setAside, current, sync }: HeldScope): boolean =>
  setAside.length > 0 || current !== sync.copy;
