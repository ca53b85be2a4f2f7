/**
 * A scope that this node holds. Its stores are numbered; the latest one replicates, and the latest ready one answers requests. They
 * differ while a reader refills: it has entries that the writers refuse, and so starts over in a new store. Earlier stores are set
 * aside for export, and only `purge` deletes one. A copy of a sharded scope also goes after `handOff`.
 */
import { CoterieError } from "../core/errors.ts";
import { rewritingWith } from "../history/overruled-writes.ts";
import { Redactor } from "../history/redactor.ts";
import { invariant } from "../core/invariant.ts";
import type { PeerId } from "../core/ports.ts";
import type { StateWithHistory } from "../history/state-with-history.ts";
import { stateHash } from "../state/storage/fingerprints.ts";
import type { Replication } from "../state/writes/local-writes.ts";
import type { ScopeId } from "./genesis.ts";
import { scopeLimits } from "./limits.ts";
import type { Access } from "./policy.ts";
import { unmarkRetained } from "./retention.ts";
import { ScopeCopy, type ScopeCopyDeps } from "./scope-copy.ts";
import { ScopeSync, type ScopeSyncDeps } from "./scope-sync.ts";
import { mergeUnsentWrites, noteUnsentWrites } from "./unsent-writes.ts";

export type HeldScopeDeps = ScopeCopyDeps & ScopeSyncDeps;

/** A copy as requests use it. `ended` aborts when it no longer answers for the scope. */
export type ServedCopy = {
  readonly state: StateWithHistory;
  readonly node: Replication;
  readonly ended: AbortSignal;
};

const writingPollMs = 10;

const copyMoved = (): CoterieError =>
  new CoterieError("BAD_CURSOR", "the namespace is moving to another member", {
    hint: "watch from the start with cursor 0",
  });

export class HeldScope {
  readonly id: ScopeId;
  /**
   * False for a copy that this process has made, until a backup or a full export reads it.
   * @internal
   */
  mayBeInBackup = false;
  readonly #deps: HeldScopeDeps;
  /** In ascending order; opened on demand. */
  readonly #copies = new Map<number, ScopeCopy | undefined>();
  #sync: ScopeSync;
  #redactor: Redactor;
  #writing = 0;
  #writesBegun = 0;
  #nextHandoffMs = Number.NEGATIVE_INFINITY;
  #serving = new AbortController();

  constructor(deps: HeldScopeDeps, generations: readonly number[]) {
    this.id = deps.id;
    this.#deps = deps;
    for (const each of generations.toSorted((a, b) => a - b)) this.#copies.set(each, undefined);
    this.#sync = new ScopeSync(deps, this.#open(Math.max(...generations)));
    this.#redactor = this.#startRedactor();
  }

  get sync(): ScopeSync {
    return this.#sync;
  }

  get access(): Access {
    return this.#deps.policy()?.accessOf(this.#deps.net.self) ?? "none";
  }

  /** The copy that answers requests if it is ready, and that backups have. */
  get current(): ScopeCopy {
    const { copy } = this.#sync;
    const previous = copy.generation - 1;
    const isRefilling = !copy.isReady && !copy.hasBeenReady && this.#copies.has(previous);
    return isRefilling ? this.#open(previous) : copy;
  }

  /** @internal True while a write that was let in has not ended. */
  get isWriting(): boolean {
    return this.#writing > 0;
  }

  /** The generations of the stores that were set aside. */
  get setAside(): number[] {
    return [...this.#copies.keys()].filter((each) => each < this.current.generation);
  }

  /** The caller has checked for reading. Writes are checked again, since a stream of them can outlast the access. */
  serve(generation = this.current.generation): ServedCopy {
    const copy = this.#open(generation);
    const write: Replication["write"] = (...request) => this.#write(copy, ...request);
    const node = { write, onChange: copy.onChange.bind(copy) };
    return { state: copy.state, node, ended: this.#serving.signal };
  }

  async #write(copy: ScopeCopy, ...request: Parameters<Replication["write"]>): Promise<bigint> {
    if (this.access !== "write") throw new CoterieError("REFUSED", "access has ended");
    if (copy !== this.#sync.copy || !copy.isReady || this.#sync.isLeaving) {
      const message = "this copy is being replaced or purged";
      throw new CoterieError("OVERLOADED", message, { hint: "try again" });
    }
    this.#writing++;
    this.#writesBegun++;
    const sync = this.#sync;
    const stamp = await sync.writes.write(...request).finally(() => this.#writing--);
    await sync.untilConfirmed();
    return stamp;
  }

  /** Acts on the policy, and on what sessions have found. One call at a time. Rejects with errors of the store; call it again then. */
  async update(): Promise<void> {
    const { clock, net, policy } = this.#deps;
    const sync = this.#sync;
    const { copy } = sync;
    const { access, current } = this;
    sync.updateNeighbours();
    if (access === "none") return this.#endStreams(new CoterieError("REFUSED", "access has ended"));
    unmarkRetained(current);
    if (access === "read" && this.#copies.size > 1) noteUnsentWrites(copy);
    if (copy.isReady) {
      if (access === "read") return sync.hasOrphans ? this.#refill() : undefined;
      const openSetAside = (): ScopeCopy[] => this.setAside.map((each) => this.#open(each));
      return mergeUnsentWrites({ clock, self: net.self, sync, openSetAside });
    }
    const isPromoted = access === "write" && current !== copy && current.isReady;
    if (isPromoted || policy()!.isRecovered(net.self, copy.storeText)) return this.#keepWhatItHas();
    return sync.isFilled ? this.#markReady() : undefined;
  }

  async close(reason: CoterieError): Promise<void> {
    this.#endStreams(reason);
    this.#redactor.stop();
    this.#sync.stop();
    await Promise.all([...this.#copies.values()].map(async (copy) => copy?.store.close()));
  }

  /**
   * Resolves with true if the copy is empty, or a ready writer has confirmed that it has the same. It takes no more writes then, and
   * has to be purged. Meanwhile it confirms nothing itself, or two holders could each rely on the other.
   */
  async handOver(wait: (holds: () => boolean) => Promise<boolean>): Promise<boolean> {
    const { clock, policy } = this.#deps;
    const sync = this.#sync;
    if (sync.isLeaving || this.current !== sync.copy) return false;
    const writesBegun = this.#writesBegun;
    let isSpare = false;
    try {
      sync.leave();
      if (!(await wait(() => this.#writing === 0))) return false;
      const askedMs = clock.monotonicMs();
      const hasWriter = sync.neighbours.some((peer) => policy()!.isReadyWriter(peer));
      sync.reconcile();
      const isEmpty = stateHash(sync.copy.state).entries === 0;
      const isEqual = isEmpty || (hasWriter && (await wait(() => sync.equalToWriterMs >= askedMs)));
      this.#checkNoWriteAfter(writesBegun);
      isSpare = isEqual;
      return isSpare;
    } finally {
      sync.isLeaving = isSpare;
    }
  }

  /**
   * Resolves with true if each of the peers has given a receipt for all of this copy. It takes no more entries then, and has to be
   * deleted. Otherwise it is ready again, and the receipts no longer count. It then stays ready for as long as it has tried, so that a
   * copy that is too far behind to be compared in time catches up.
   */
  async handOff(peers: readonly PeerId[]): Promise<boolean> {
    const { clock, id: scope, streams } = this.#deps;
    const sync = this.#sync;
    const isConnected = peers.every((peer) => sync.neighbours.includes(peer));
    if (sync.isLeaving || this.#copies.size > 1 || !isConnected) return false;
    const beganMs = clock.monotonicMs();
    if (beganMs < this.#nextHandoffMs) return false;
    invariant(peers.length > 0, "a copy is handed over to at least one member");
    const writesBegun = this.#writesBegun;
    let isSpare = false;
    try {
      sync.leave();
      this.#endStreams(copyMoved());
      while (this.#writing > 0) {
        if (clock.monotonicMs() > beganMs + scopeLimits.handoffMs) return false;
        await clock.sleep(writingPollMs);
      }
      sync.copy.isFrozen = true;
      const handover = { kind: "handover", scope, bundle: undefined } as const;
      const asked = peers.map((peer) => streams.askReceipt(peer, handover, scopeLimits.handoffMs));
      const hasReceipts = (await Promise.all(asked)).every(Boolean);
      this.#checkNoWriteAfter(writesBegun);
      isSpare = hasReceipts;
      return isSpare;
    } finally {
      sync.isLeaving = sync.copy.isFrozen = isSpare;
      this.#nextHandoffMs = clock.monotonicMs() + (clock.monotonicMs() - beganMs);
      if (!isSpare) sync.reconcile();
    }
  }

  /** Deletes a store that was set aside. */
  async purgeSetAside(generation: number): Promise<void> {
    const copy = this.#copies.get(generation);
    this.#copies.delete(generation);
    await copy?.store.close();
    await this.#deps.stores.remove(this.id, generation);
  }

  /** The other copies may lack a write that began after this one started to leave. */
  #checkNoWriteAfter(writesBegun: number): void {
    invariant(this.#writesBegun === writesBegun, "a copy that is leaving takes no writes");
  }

  #open(generation: number): ScopeCopy {
    const copy = this.#copies.get(generation) ?? new ScopeCopy(this.#deps, generation);
    this.#copies.set(generation, copy);
    copy.state.erasures.rewrite ??= rewritingWith(this.#deps.clock, (...request) =>
      this.#write(copy, ...request),
    );
    return copy;
  }

  #startRedactor(): Redactor {
    const { state, node: replication } = this.serve(this.#sync.copy.generation);
    return new Redactor({ ...this.#deps, state, replication });
  }

  #refill(): void {
    if (this.setAside.length >= scopeLimits.setAsideMax) return;
    const next = this.#open(this.#sync.copy.generation + 1);
    this.#deps.log.info("refilling a private namespace: its writers refuse entries of this copy", {
      id: this.id,
    });
    this.#redactor.stop();
    this.#sync.stop();
    this.#sync = new ScopeSync(this.#deps, next);
    this.#redactor = this.#startRedactor();
    this.#sync.updateNeighbours();
  }

  /** A reader that becomes a writer brings along what it holds. */
  async #keepWhatItHas(): Promise<void> {
    const [{ current }, { copy }] = [this, this.#sync];
    if (current !== copy) await copy.absorb(current);
    this.#markReady();
    this.#sync.reconcile();
  }

  #markReady(): void {
    this.#sync.copy.markReady(this.#deps.policy()!.genesis);
    const hint = "watch from the start with cursor 0";
    this.#endStreams(new CoterieError("BAD_CURSOR", "this node's copy was replaced", { hint }));
  }

  #endStreams(reason: CoterieError): void {
    this.#serving.abort(reason);
    this.#serving = new AbortController();
  }
}
