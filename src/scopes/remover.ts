/**
 * Deletes this node's copies of removed scopes. Each step follows from `sys` and the stores, so after a crash it starts over.
 *
 *  1. Another member's removal waits until a peer's roster was fetched after it, which may show that its author was demoted.
 *  2. The removal and the values that its manager may not have seen are on disk before a store goes.
 *  3. A copy stays for its user to export if it has what a file of dropped values cannot hold, or stores that were set aside.
 */
import { BackgroundTask } from "../core/background-task.ts";
import { backoffDelayMs } from "../core/backoff.ts";
import { toCoterieError } from "../core/errors.ts";
import { invariant } from "../core/invariant.ts";
import type { Clock, Log, PeerId } from "../core/ports.ts";
import { multiValueType } from "../crdt/multi-value.ts";
import { registerType } from "../crdt/register.ts";
import { setType } from "../crdt/set.ts";
import type { SaveDropped } from "../reconciliation/obsolete-entries.ts";
import type { ScopeId } from "./genesis.ts";
import type { HeldScope } from "./held-scope.ts";
import { scopeLimits } from "./limits.ts";
import type { Policies } from "./policies.ts";
import type { Policy } from "./policy.ts";
import { unseenValues } from "./removal.ts";

export type RemoverDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly self: PeerId;
  readonly policies: Policies;
  readonly held: ReadonlyMap<ScopeId, HeldScope>;
  readonly saveDropped: SaveDropped;
  /** Of the public state. */
  readonly flushed: () => Promise<void>;
  /** Asks for a session that ends in `onRosterFetched`. */
  readonly fetchRoster: () => void;
  readonly purge: (id: ScopeId) => Promise<void>;
  readonly unjoin: (policy: Policy) => Promise<void>;
};

type Progress =
  | { readonly step: "unchecked"; readonly sinceMs: number }
  | { readonly step: "due" }
  | { readonly step: "kept"; readonly reason: string }
  | { readonly step: "failed"; readonly reason: string; readonly retryAtMs: number };

const savedTypes = new Set([registerType, multiValueType, setType]);
const writingPollMs = 20;
/** The peers may be busy with other sessions. The wait doubles. */
const fetchAgainMs = 500;

export class Remover {
  readonly #deps: RemoverDeps;
  readonly #task: BackgroundTask;
  readonly #progress = new Map<ScopeId, Progress>();
  #rosterFetches = 0;

  constructor(deps: RemoverDeps) {
    this.#deps = deps;
    this.#task = new BackgroundTask(deps, {
      failure: "could not delete removed namespaces",
      work: () => this.#work(),
    });
  }

  stop(): void {
    void this.#task.stop();
  }

  /** Why the copy of a removed scope is still here. Undefined while it is being deleted. */
  obstacleOf(id: ScopeId): string | undefined {
    const progress = this.#progress.get(id);
    if (progress?.step === "unchecked") return "no member has confirmed the removal yet";
    return progress && "reason" in progress ? progress.reason : undefined;
  }

  /** Call this when the policies have changed. */
  update(): void {
    if (this.#task.signal.aborted) return;
    if (this.#progress.size > 0 || this.#unfinished().length > 0) this.#task.within(0);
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

  #unfinished(): Policy[] {
    const { held, policies, self } = this.#deps;
    // A node without copies need not evaluate the policies at each change of the roster.
    const isJoined = policies.registersOf(self).some(({ name }) => name === "joined");
    if (held.size === 0 && !isJoined) return [];
    return policies.removed().filter(({ id, joined }) => held.has(id) || joined.has(self));
  }

  async #work(): Promise<void> {
    const unfinished = this.#unfinished();
    for (const id of this.#progress.keys())
      if (!unfinished.some((policy) => policy.id === id)) this.#progress.delete(id);
    for (const policy of unfinished) await this.#advance(policy);
  }

  async #advance(policy: Policy): Promise<void> {
    const { clock, fetchRoster, log, self } = this.#deps;
    const { id, removal } = policy;
    if (!this.#isRemoved(id)) return;
    const nowMs = clock.monotonicMs();
    const first: Progress =
      removal!.author === self ? { step: "due" } : { step: "unchecked", sinceMs: nowMs };
    const progress = this.#progress.get(id) ?? first;
    this.#progress.set(id, progress);
    if (progress.step === "kept") return;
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
    const { flushed, held, log, policies, purge, self, unjoin } = this.#deps;
    const { id, genesis, removal } = policy;
    await flushed();
    const copy = held.get(id);
    if (copy?.isWriting) return this.#task.within(writingPollMs);
    const reason = copy && (await this.#save(copy, policy));
    if (!this.#isRemoved(id)) return;
    if (reason === undefined && held.has(id)) {
      const latest = policies.get(id)!;
      invariant(latest.isManager(latest.removal!.author), "only a manager removes a namespace");
      await purge(id);
      log.info("deleted a removed namespace", { name: genesis.name, id, by: removal!.author });
    }
    if (policy.joined.has(self)) await unjoin(policy);
    if (reason !== undefined) this.#progress.set(id, { step: "kept", reason });
  }

  /** Returns the reason if the copy has to stay instead. */
  async #save(held: HeldScope, policy: Policy): Promise<string | undefined> {
    const { clock, saveDropped, self } = this.#deps;
    if (!policy.members().includes(self)) return "this node is no longer a member";
    if (held.setAside.length > 0 || held.current !== held.sync.copy)
      return "it has writes that the writers refused";
    for (const values of unseenValues(held.current, policy, self)) {
      if (values.some(({ entry }) => !savedTypes.has(entry.type)))
        return "it has writes that the manager may not have seen";
      await clock.sleep(0);
    }
    for (const values of unseenValues(held.current, policy, self))
      await (values.length > 0 ? saveDropped(values) : clock.sleep(0));
    return undefined;
  }
}
