/**
 * Scopes, which users know as private namespaces: replicated states of their own, each with a policy that says who reads and writes.
 * Design and invariants: docs/internals/private-namespaces.md.
 */
import { BackgroundTask } from "../core/background-task.ts";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import type { Net, PeerId, Store } from "../core/ports.ts";
import type { MemberList } from "../membership/members.ts";
import type { Replication } from "../state/writes/local-writes.ts";
import type { State } from "../state/state.ts";
import type { Roster } from "../trust/roster.ts";
import { ClosedCopies } from "./closed-copies.ts";
import { CopyAnnouncer, copyFields } from "./copy-announcer.ts";
import { CopyNeeds } from "./copy-needs.ts";
import { Downtimes } from "./downtimes.ts";
import { genesisOf, type ScopeId, scopeIdOf, scopeNamespace } from "./genesis.ts";
import { HeldScope, type HeldScopeDeps } from "./held-scope.ts";
import { scopeLimits } from "./limits.ts";
import { Placer } from "./placer.ts";
import { type Adopted, Policies, type PolicyWrite } from "./policies.ts";
import type { Policy } from "./policy.ts";
import { Remover, type RemoverDeps } from "./remover.ts";
import { retainedSinceMs } from "./retention.ts";
import { ringPeers } from "./ring.ts";
import { ScopeStreams } from "./scope-streams.ts";

type OfOneScope = "id" | "policy" | "streams" | "idleIntervalMs" | "onProgress";

export type ScopesDeps = Omit<HeldScopeDeps, OfOneScope> & {
  readonly net: Net;
  /** The public state. */
  readonly state: State;
  /** @internal */
  readonly store: Store;
  readonly replication: Replication;
  readonly roster: Roster;
  readonly members: MemberList;
  readonly syncIntervalMs: () => number;
  /** @internal */
  readonly removal: Pick<RemoverDeps, "fetchRoster" | "flushed" | "retention">;
};

/** @internal One store of a removed scope. */
export type RemovedStore = {
  readonly policy: Policy;
  readonly generation: number;
  readonly values: number;
};

/** After an error of a store. */
const retryMs = 1_000;
/** Opening a store may verify all of it, so the pause after a failure grows with the time that it took. */
const failedOpenPauseMs = (tookMs: number): number => Math.min(30 * tookMs, 30_000);

const joinedRegister = (keep: boolean): Omit<PolicyWrite, "scope"> => ({
  name: "joined",
  fields: { on: true, keep },
});

export class Scopes {
  readonly self: PeerId;
  /** @internal */
  readonly remover: Remover;
  readonly policies: Policies;
  readonly placer: Placer;
  /** @internal */
  readonly needs: CopyNeeds;
  /** @internal */
  readonly downtimes: Downtimes;
  readonly #deps: ScopesDeps;
  readonly #streams: ScopeStreams;
  readonly #announcer: CopyAnnouncer;
  readonly #held = new Map<ScopeId, HeldScope>();
  /** The copies that could not be opened, with the reasons. They are not held, but must not pass for absent. */
  readonly #unreadable = new Map<ScopeId, unknown>();
  /** The monotonic time before which each of those copies is not opened again. */
  readonly #nextOpenMs = new Map<ScopeId, number>();
  readonly #openListeners = new Set<() => void>();
  readonly #closed: ClosedCopies;
  /** The closed copy whose store is not released yet. */
  #closing: { readonly id: ScopeId; readonly done: Promise<void> } | undefined;
  /** When each open copy was last asked for, as a count of `get`. */
  readonly #lastUse = new WeakMap<HeldScope, number>();
  #uses = 0;
  readonly #purging = new Set<ScopeId>();
  readonly #updates: BackgroundTask;
  readonly #reopening: BackgroundTask;
  #stops: (() => void)[] = [];
  #ring = "";

  constructor(deps: ScopesDeps) {
    this.#deps = deps;
    this.#closed = new ClosedCopies(deps.store);
    this.#updates = new BackgroundTask(deps, {
      failure: "could not update a private namespace; will retry",
      work: () => this.#update(),
    });
    this.#reopening = new BackgroundTask(deps, {
      failure: "could not open a private namespace; will retry",
      work: async () => this.#reopen(),
    });
    const onChange = (): void => this.#updateSoon();
    const self = (this.self = deps.net.self);
    const policies = (this.policies = new Policies({ ...deps, self, onChange }));
    const needs = (this.needs = new CopyNeeds(self, onChange));
    this.downtimes = new Downtimes(deps);
    this.#announcer = new CopyAnnouncer({
      ...deps,
      self,
      policies,
      needs,
      held: () => this.held(),
      isUnreadable: (id) => this.#unreadable.has(id),
    });
    this.placer = new Placer({
      ...deps,
      self,
      policies,
      needs,
      downtimes: this.downtimes,
      held: this.#held,
      heldCount: () => this.held().length,
      take: (policy) => this.#take(policy),
      drop: (id) => this.purge(id),
    });
    this.remover = new Remover({
      ...deps,
      ...deps.removal,
      self,
      policies,
      held: this.#held,
      closed: this.#closed.all,
      open: (id) => this.#openClosed(id),
      closeUnused: () => this.#closeUnused(),
      purge: (id) => this.purge(id),
      unjoin: (policy) => this.unjoin(policy),
      onRetained: onChange,
    });
    this.#streams = new ScopeStreams({ ...deps, endpointOf: (id) => this.#held.get(id)?.sync });
  }

  /** Throws errors of the stores, except that it opens one later if it is unreadable or its disk is full. */
  start(): void {
    const { stores, members } = this.#deps;
    this.#stops = [
      this.policies.start(),
      members.onChange((peers) => {
        this.placer.onMembers(peers);
        this.#updateSoon();
      }),
    ];
    this.downtimes.start();
    this.#streams.start();
    for (const [id, error] of stores.unreadable?.() ?? []) this.#openLater(id, error);
    for (const [id, found] of Map.groupBy(stores.list(this.#unreadable), ({ scope }) => scope)) {
      try {
        const isClosed = found.length === 1 && this.#closed.load(id, found[0]!.generation);
        if (!isClosed) this.#holdStored(id, found);
      } catch (error) {
        const failure = toCoterieError(error);
        if (failure.code !== "STORE_FULL") throw error;
        this.#openLater(id, failure);
      }
    }
    this.#updateSoon();
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
    void this.#updates.stop();
    void this.#reopening.stop();
    this.remover.stop();
    this.#announcer.stop();
    this.placer.stop();
    for (const { sync } of this.#held.values()) sync.stop();
    this.#streams.stop();
  }

  /** Closes the stores, after `stop`. */
  async close(): Promise<void> {
    const held = [...this.#held.values()];
    this.#held.clear();
    const reason = new CoterieError("SHUTTING_DOWN", "the daemon is stopping");
    await Promise.all([this.#closing?.done, ...held.map((scope) => scope.close(reason))]);
  }

  /** Without the copies of removed scopes that are only retained, which `get` still returns. */
  held(): HeldScope[] {
    return [...this.#held.values()].filter(({ id }) => !this.isRetained(id));
  }

  /** @internal */
  isRetained(id: ScopeId): boolean {
    return this.remover.retainedUntilMs(id) !== undefined;
  }

  /** @internal This node's stores of removed scopes. It opens no closed copy. */
  removedStores(): RemovedStore[] {
    return this.policies.removed().flatMap((policy) => {
      const [held, closed] = [this.#held.get(policy.id), this.#closed.all.get(policy.id)];
      if (closed) return { policy, generation: closed.generation, values: closed.values };
      return (held ? [...held.setAside, held.current.generation] : []).map((generation) => {
        return {
          policy,
          generation,
          values: held!.serve(generation).state.valueCount(scopeNamespace),
        };
      });
    });
  }

  /** Opens a retained copy that was closed. */
  get(id: ScopeId): HeldScope | undefined {
    this.#openClosed(id);
    const held = this.#held.get(id);
    if (held !== undefined) this.#lastUse.set(held, ++this.#uses);
    return held;
  }

  /** @internal True if this node has a copy, even if that is closed or unreadable. */
  hasCopy(id: ScopeId): boolean {
    return this.#held.has(id) || this.#closed.all.has(id) || this.#unreadable.has(id);
  }

  /** @internal The scopes of which this node has a copy that it cannot open yet. `get` and `held` leave them out. */
  unreadable(): ScopeId[] {
    return [...this.#unreadable.keys()];
  }

  /** @internal Undefined unless the scope is one of `unreadable`, or is just being closed. */
  readError(id: ScopeId): CoterieError | undefined {
    if (this.#closing?.id === id)
      return new CoterieError("OVERLOADED", "this copy is being closed", { hint: "try again" });
    if (!this.#unreadable.has(id)) return undefined;
    const name = this.policies.get(id)?.genesis.name;
    const { code, message } = toCoterieError(this.#unreadable.get(id));
    const shown = name === undefined ? `the private namespace ${id.slice(0, 8)}` : `@${name}`;
    const remedy = code === "STORE_FULL" ? "free disk space" : "make it readable again";
    const hint =
      code === "STORE_DAMAGED"
        ? "restart the daemon, which then repairs it"
        : `${remedy}; the daemon then opens it without a restart`;
    return new CoterieError(
      "BAD_DATA_DIR",
      `this node's copy of ${shown} is not open: ${message}`,
      { hint, cause: this.#unreadable.get(id) },
    );
  }

  /** @internal Throws the `readError`, if there is one. */
  checkReadable(id: ScopeId): void {
    const error = this.readError(id);
    if (error !== undefined) throw error;
  }

  /** @internal Calls `notify` when a copy that was unreadable has been opened, until the result is called. */
  onOpened(notify: () => void): () => void {
    this.#openListeners.add(notify);
    return () => this.#openListeners.delete(notify);
  }

  /** True if this node's user has bound the scope's name, by `create` or `join`. */
  hasJoined({ id, joined, sharding }: Policy): boolean {
    if (sharding !== undefined) return joined.has(this.self);
    return this.hasCopy(id);
  }

  /** Unbinds the name of a sharded scope. */
  unjoin({ id }: Policy): Promise<void> {
    return this.policies.write([{ scope: id, name: "joined", fields: { on: false } }]);
  }

  /** @internal Tells the members whether this node's copy of a folder has no directory. */
  setListOnly(id: ScopeId, isListOnly: boolean): void {
    this.#announcer.setListOnly(id, isListOnly);
  }

  onPeer(peer: PeerId, up: boolean): void {
    this.#updateSoon();
    if (up) return;
    for (const { sync } of this.#held.values()) {
      sync.drop(peer);
      sync.clocks.forget(peer);
    }
    this.#streams.forget(peer);
  }

  onClockOffset(peer: PeerId, offsetMs: number): void {
    for (const { sync } of this.#held.values()) sync.clocks.record(peer, offsetMs);
    this.remover.onClockCompared();
  }

  /** Creates a scope with a ready copy here. `settings` are its first rules and settings. */
  async create(name: string, settings: readonly Omit<PolicyWrite, "scope">[]): Promise<Policy> {
    const { net, random, roster } = this.#deps;
    const genesis = { name, creator: net.self, nonce: random.bytes(16).toHex() };
    const scope = scopeIdOf(roster.network, genesis);
    const { copy } = this.#add(scope, name).sync;
    try {
      copy.markReady(genesis);
      this.policies.remember(scope, genesis);
      await copy.store.flushed();
      const registers = [
        { name: "genesis", fields: genesis },
        { name: "copy", fields: copyFields(copy) },
        ...(settings.some((each) => each.name === "copies") ? [joinedRegister(false)] : []),
        ...settings,
      ];
      await this.policies.write(registers.map((each) => ({ ...each, scope })));
    } catch (error) {
      await this.#remove(scope);
      throw error;
    }
    return this.policies.get(scope)!;
  }

  /** Starts to fill a copy. Of a sharded scope, it only binds the name, unless this node is chosen or `keepsCopy`. */
  async join({ id, genesis, sharding }: Policy, keepsCopy = false): Promise<void> {
    this.checkReadable(id);
    if (sharding !== undefined) {
      this.#checkName(id, genesis.name);
      return this.policies.write([{ scope: id, ...joinedRegister(keepsCopy) }]);
    }
    if (this.hasCopy(id)) return;
    const { copy } = this.#add(id, genesis.name).sync;
    this.policies.remember(id, genesis);
    this.#updateSoon();
    await copy.store.flushed();
  }

  /** See `Policies.adoptFrom`. Never rejects, since nothing may stand in the way of a removal. */
  async adoptFrom(manager: PeerId, adopted?: Adopted): Promise<void> {
    await this.policies.adoptFrom(manager, adopted).catch((error: unknown) => {
      const { message: reason } = toCoterieError(error);
      this.#deps.log.warn("could not preserve access granted by a former manager", {
        manager,
        reason,
      });
    });
  }

  /** Deletes all stores of a scope. */
  async purge(id: ScopeId): Promise<void> {
    await this.#remove(id);
    this.#updateSoon();
  }

  /** @internal True until the copy of a removed scope is off the disk, or has to stay. */
  isDeleting(id: ScopeId): boolean {
    if (this.#purging.has(id)) return true;
    return this.#held.has(id) && !this.remover.obstacleOf(id) && !this.isRetained(id);
  }

  async #remove(id: ScopeId): Promise<void> {
    if (this.#purging.has(id)) return; // A handoff and a removal can end together.
    const held = this.#held.get(id);
    this.#held.delete(id);
    if (this.#closed.all.has(id)) this.#closed.delete(id);
    this.#purging.add(id);
    this.policies.remember(id, undefined);
    try {
      await held?.close(new CoterieError("BAD_NAMESPACE", "this node's copy was purged"));
      if (this.#closing?.id === id) await this.#closing.done;
      await this.#deps.stores.remove(id);
    } finally {
      this.#purging.delete(id);
    }
  }

  /** A name means one scope on a node, so that no other can collect its writes. */
  #checkName(id: ScopeId, name: string): void {
    const isOther = (policy: Policy): boolean => policy.id !== id && policy.genesis.name === name;
    if (!this.policies.all().some((policy) => isOther(policy) && this.hasJoined(policy))) return;
    throw new CoterieError("CONFLICT", `this node already has a private namespace @${name}`, {
      hint: `see it with: coterie namespace show @${name}`,
    });
  }

  /** For the placer. It binds no name. */
  #take({ id, genesis }: Policy): void {
    if (this.#purging.has(id) || this.hasCopy(id)) return;
    this.#hold(id, [1]);
    this.policies.remember(id, genesis);
    this.#deps.metrics.count("scopes.taken");
    this.#updateSoon();
  }

  #add(id: ScopeId, name: string): HeldScope {
    this.#checkName(id, name);
    if (this.#purging.has(id)) {
      throw new CoterieError("OVERLOADED", `@${name} is being purged`, { hint: "try again" });
    }
    if (this.held().length >= scopeLimits.heldMax) {
      const message = `a node can hold at most ${scopeLimits.heldMax} private namespaces`;
      const hint = "delete this node's copy of one: coterie namespace purge NAME";
      throw new CoterieError("OVERLOADED", message, { hint });
    }
    return this.#hold(id, [1]);
  }

  #holdStored(id: ScopeId, found: readonly { readonly generation: number }[]): void {
    this.#hold(
      id,
      found.map(({ generation }) => generation),
    ).mayBeInBackup = true;
  }

  /** A copy that fails to open becomes one of `unreadable`. */
  #openClosed(id: ScopeId): void {
    const closed = this.#closed.all.get(id);
    if (closed === undefined || this.#closing?.id === id || this.#stops.length === 0) return;
    this.#closed.delete(id);
    try {
      this.#holdStored(id, [closed]);
    } catch (error) {
      return this.#openLater(id, toCoterieError(error));
    }
    this.#updateSoon();
    for (const notify of this.#openListeners) notify();
  }

  /** Closes the retained copies that were not used last. */
  async #closeUnused(): Promise<void> {
    const useOf = (held: HeldScope): number => this.#lastUse.get(held) ?? 0;
    while (this.#stops.length > 0) {
      const open = [...this.#held.values()].filter(({ id }) => this.isRetained(id));
      if (open.length <= scopeLimits.retainedOpenMax) return;
      const held = open.toSorted((a, b) => useOf(a) - useOf(b))[0]!;
      const { id, current } = held;
      const removal = this.policies.get(id)!.removal!;
      this.#closed.add(id, {
        position: removal.position,
        sinceMs: retainedSinceMs(current, removal)!,
        generation: current.generation,
        values: current.state.valueCount(scopeNamespace),
      });
      this.#held.delete(id);
      const done = held.close(new CoterieError("OVERLOADED", "this copy was closed"));
      this.#closing = { id, done };
      await done.finally(() => (this.#closing = undefined));
    }
  }

  #openLater(id: ScopeId, error: Error): void {
    const { log } = this.#deps;
    log.error("a private namespace cannot be read; will retry", { id, reason: error.message });
    this.#unreadable.set(id, error);
    this.#reopening.within(retryMs);
  }

  #reopen(): void {
    const { clock, log, stores } = this.#deps;
    if (this.#unreadable.size === 0) return;
    this.#reopening.backOff(retryMs);
    const still = stores.unreadable?.() ?? new Map<ScopeId, Error>();
    const stored = Map.groupBy(stores.list(still), ({ scope }) => scope);
    for (const id of this.unreadable()) {
      const found = stored.get(id);
      if (found === undefined) {
        // Files that are gone may be on their way back, so only a restart gives them up.
        const gone = "its files are gone; put them back, or restart the daemon";
        this.#unreadable.set(id, still.get(id) ?? new Error(gone));
        continue;
      }
      const beganMs = clock.monotonicMs();
      if (beganMs < (this.#nextOpenMs.get(id) ?? beganMs)) continue;
      try {
        this.#holdStored(id, found);
      } catch (error) {
        const nowMs = clock.monotonicMs();
        this.#unreadable.set(id, error);
        this.#nextOpenMs.set(id, nowMs + failedOpenPauseMs(nowMs - beganMs));
        continue;
      }
      this.#unreadable.delete(id);
      log.info("a private namespace can be read again", { id });
      this.#updateSoon();
      for (const notify of this.#openListeners) notify();
    }
  }

  #hold(id: ScopeId, generations: readonly number[]): HeldScope {
    const { roster, syncIntervalMs } = this.#deps;
    const own = {
      id,
      policy: () => this.policies.get(id),
      streams: this.#streams,
      // pushes and reconnections do the work, so all scopes together get few sessions besides
      idleIntervalMs: () => 2 * Math.max(1, this.held().length) * syncIntervalMs(),
      onProgress: () => this.#updateSoon(),
    };
    const held = new HeldScope({ ...this.#deps, ...own }, generations);
    this.#held.set(id, held);
    const genesis = genesisOf(roster.network, id, held.current.readGenesis() ?? {});
    if (genesis !== undefined) this.policies.remember(id, genesis);
    return held;
  }

  #updateSoon(): void {
    if (this.#stops.length === 0) return;
    this.placer.updateSoon();
    if (this.#held.size === 0) this.remover.update();
    if (this.#held.size === 0 && this.#ring === "") return void this.#announcer.update();
    this.#updates.within(0);
  }

  async #update(): Promise<void> {
    const results = await Promise.allSettled(this.#held.values().map((held) => held.update()));
    this.remover.update();
    this.#keepRing();
    void this.#announcer.update();
    const failure = results.find((result) => result.status === "rejected");
    if (failure === undefined) return;
    this.#updates.backOff(retryMs);
    throw failure.reason;
  }

  #keepRing(): void {
    const { net, members } = this.#deps;
    const isAlive = (peer: PeerId): boolean => members.status(peer) === "alive";
    const policies = this.held().flatMap(({ id }) => this.policies.get(id) ?? []);
    // a copy that leaves needs a receipt from each chosen holder
    const peersOf = (policy: Policy): PeerId[] => [
      ...ringPeers(policy, net.self, isAlive),
      ...this.placer.chosen(policy).filter((peer) => peer !== net.self && isAlive(peer)),
    ];
    const peers = [...new Set(policies.flatMap(peersOf))];
    if (peers.join() !== this.#ring) net.keepConnected(peers, "scopes");
    this.#ring = peers.join();
  }
}
