/**
 * Collects the deletions of one copy of a scope, as the public state does (state/deletions/deletion-collector.ts), and keeps stale copies from
 * undoing them. Its trust rules differ from those of the public state:
 *
 *  - Nothing is collected while a holder runs a release that never collects, since that holder could not become equal again.
 *  - No copy drops an entry on a peer's word. A writer that receives a deleted value signs its deletion again, so a folder sees it too.
 *  - Only writers vouch for entries or bring the horizon forward. They could delete anything anyway.
 *  - A reader cannot sign, so it keeps the writers' signed deletions, and hands one back to a peer that sends the deleted value.
 */
import { type CoterieError, toCoterieError } from "../core/errors.ts";
import { peerIdOf } from "../core/ids.ts";
import type { Clock, Log, PeerId } from "../core/ports.ts";
import { awaitedMembers } from "../membership/awaited-members.ts";
import type { MemberList } from "../membership/members.ts";
import { ObsoleteEntries, type SaveDropped } from "../reconciliation/obsolete-entries.ts";
import {
  type PeerRecency,
  type SessionRecency,
  type StateRecency,
  unknownRecency,
} from "../reconciliation/recency.ts";
import type { JudgedEntry } from "../reconciliation/verdict.ts";
import { VersionExchange } from "../reconciliation/version-exchange.ts";
import type { Sieve } from "../state/acceptance.ts";
import { lastBatchNumber } from "../state/storage/batch-log.ts";
import { decodeBundle } from "../state/format/bundle.ts";
import { type Confirmation, noteConfirmation } from "../state/deletions/confirmations.ts";
import { archivedProofs } from "../state/deletions/deletion-archive.ts";
import { DeletionCollector } from "../state/deletions/deletion-collector.ts";
import { horizonAt, readHorizon } from "../state/storage/deletions.ts";
import { decodeEntry } from "../state/format/entry.ts";
import { writerOf } from "../state/format/header.ts";
import type { Replication } from "../state/writes/local-writes.ts";
import { supersedesEntry } from "../state/merge.ts";
import { keyRefOf } from "../state/storage/tables.ts";
import { timestampMax } from "../state/hybrid-clock.ts";
import { spansUpTo, VersionVector } from "../state/deletions/version-vector.ts";
import type { WriterStamp } from "../state/write.ts";
import type { Policy } from "./policy.ts";
import type { ScopeCopy } from "./scope-copy.ts";

export type ScopeDeletionsDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly self: PeerId;
  readonly copy: Pick<ScopeCopy, "isReady" | "state" | "store">;
  readonly members: Pick<MemberList, "list">;
  readonly policy: () =>
    | Pick<Policy, "accessOf" | "genesis" | "holders" | "keepers" | "legacyHolders">
    | undefined;
  readonly gracePeriodMs: () => number;
  readonly replication: Pick<Replication, "write">;
  readonly saveDropped: SaveDropped;
  readonly onCollected: () => void;
  /** Sends the peer a batch. */
  readonly push: (peer: PeerId, bundle: Uint8Array) => void;
  /** Asks for a session with the peer. */
  readonly reconcile: (peer: PeerId) => void;
  readonly onCommitResult: (error: CoterieError | undefined) => void;
};

/** What a writer tells through a keeper's log when that has all its entries. */
export type SealedVector = { readonly horizon: bigint; readonly spans: readonly WriterStamp[] };

export class ScopeDeletions implements SessionRecency {
  readonly #deps: ScopeDeletionsDeps;
  readonly #collector: DeletionCollector;
  readonly #versions: VersionVector;
  readonly #exchange: VersionExchange;
  readonly #obsolete: ObsoleteEntries;
  /** True once this copy was equal to a writer's and has its whole version vector, until the horizon jumps to that of a peer. */
  #isCurrent = false;

  constructor(deps: ScopeDeletionsDeps) {
    const { state, store } = deps.copy;
    this.#deps = deps;
    this.#versions = new VersionVector(store, () => state.author.writer);
    this.#exchange = new VersionExchange(this.#versions, deps.gracePeriodMs);
    const shared = { ...deps, state, store };
    this.#collector = new DeletionCollector({
      ...shared,
      mayCollect: () => this.#mayCollect(),
      awaitedMembers: () => this.#awaitedHolders(),
      isOutdated: () => !this.#isCurrent && this.#hasOtherWriter(),
    });
    this.#obsolete = new ObsoleteEntries({
      ...shared,
      saveDropped: (values) => this.#save(values),
      mayWrite: () => this.#mayWrite(deps.self),
      handBack: (peer, value) => this.#handBack(peer, value),
    });
  }

  start(): void {
    this.#collector.start();
  }

  stop(): void {
    this.#collector.stop();
    this.#obsolete.stop();
  }

  /** False while deletions were collected, and this copy has yet to learn from a writer which entries that covers. */
  get knowsCollected(): boolean {
    return this.#isCurrent || readHorizon(this.#deps.copy.store) === 0n || !this.#hasOtherWriter();
  }

  /** True if another session with this peer could end that. */
  needsVectorOf(peer: PeerId): boolean {
    return !this.knowsCollected && this.#canVouch(peer);
  }

  #mayCollect(): boolean {
    const { copy, policy } = this.#deps;
    return copy.isReady && policy()?.legacyHolders().length === 0;
  }

  /** Returns false if this copy has no signed deletion of the value that the peer would apply. */
  #handBack(peer: PeerId, value: JudgedEntry): boolean {
    const { copy, push } = this.#deps;
    const proofs = archivedProofs(copy.store, keyRefOf(value.namespace, value.entry));
    const proof = proofs.find((bundle) => {
      const { header, entries, tree } = decodeBundle(bundle);
      const [index, encoded] = entries.entries().next().value!;
      const version = { writer: writerOf(header), stamp: header.stamp, hash: tree.leaf(index)! };
      const deletion = { ...version, entry: decodeEntry(encoded) };
      return this.#mayWrite(peerIdOf(header.author)) && supersedesEntry(deletion, value);
    });
    if (proof !== undefined) push(peer, proof);
    return proof !== undefined;
  }

  #mayWrite(peer: PeerId): boolean {
    return this.#deps.policy()?.accessOf(peer) === "write";
  }

  #canVouch(peer: PeerId): boolean {
    return this.#mayWrite(peer) && !this.#deps.policy()!.legacyHolders().includes(peer);
  }

  #hasOtherWriter(): boolean {
    const { policy, self } = this.#deps;
    return (policy()?.holders() ?? []).some((peer) => peer !== self && this.#canVouch(peer));
  }

  /** The members that can have entries which this copy has forgotten. */
  rollbackPeers(): PeerId[] {
    return [...this.#awaitedHolders(), ...(this.#deps.policy()?.keepers() ?? [])];
  }

  #awaitedHolders(): PeerId[] {
    const { clock, members, policy } = this.#deps;
    const holders = new Set(policy()?.holders());
    return awaitedMembers(members.list(clock.wallMs())).filter((peer) => holders.has(peer));
  }

  onHello(peer: PeerId, { horizon }: StateRecency, wallMs: number): void {
    const { copy, gracePeriodMs } = this.#deps;
    const before = readHorizon(copy.store);
    if (!this.#mayWrite(peer) && horizon > horizonAt(wallMs, gracePeriodMs())) return;
    this.#tryWrite(() => this.#collector.follow(horizon, wallMs));
    if (readHorizon(copy.store) > before) this.#isCurrent = false;
  }

  describe(peer: PeerId, wallMs: number): ReturnType<SessionRecency["describe"]> {
    const mayVouch = this.#canVouch(peer);
    const needs = { own: !this.#isCurrent && mayVouch, peer: false };
    const { versions, wantsVector } = this.#exchange.forHello(wallMs, needs);
    const horizon = readHorizon(this.#deps.copy.store);
    return { ...unknownRecency, horizon, versions, wantsVector: wantsVector && mayVouch };
  }

  versionPages(): WriterStamp[][] {
    return this.#exchange.pages();
  }

  mustOpen(): boolean {
    return false;
  }

  catchUp(): undefined {
    return undefined;
  }

  /** Copies do not record their last sync, so each is judged as if it could have missed any deletion. */
  sieve(peer: PeerId): Sieve {
    return this.#obsolete.sieve(peer, "unknown");
  }

  get lastBatchNumber(): number {
    return lastBatchNumber(this.#deps.copy.store);
  }

  onEqual(peer: PeerId, theirs: PeerRecency, compared: Confirmation, wallMs: number): void {
    const { copy, gracePeriodMs } = this.#deps;
    copy.state.author.onEqual(peer);
    this.#tryWrite(() => {
      if (this.#mayWrite(peer)) this.#takeVersions(theirs, compared, wallMs);
      if (noteConfirmation(copy.store, peer, compared, gracePeriodMs())) this.#collector.start();
    });
  }

  sealedVector(): SealedVector {
    const { state, store } = this.#deps.copy;
    return {
      horizon: readHorizon(store),
      spans: spansUpTo(this.versionPages().flat(), state.clock.last),
    };
  }

  /** This copy has taken in all that the writer had. The reverse is unknown, so no deletion counts as confirmed. */
  onSealedVector(writer: PeerId, { horizon, spans }: SealedVector, wallMs: number): void {
    this.onHello(writer, { ...unknownRecency, horizon }, wallMs);
    this.#versions.merge(spans, timestampMax);
  }

  /** Call this after reading a whole log that has a writer's vector. */
  onSealedLogRead(): void {
    this.#isCurrent = true;
  }

  #takeVersions(theirs: PeerRecency, compared: Confirmation, wallMs: number): void {
    this.#versions.merge(theirs.versions, compared.stamp);
    if (!theirs.isWhole) return;
    this.#exchange.onWholeVector(wallMs);
    this.#isCurrent = true;
  }

  /** A folder's entries are left out, since the holder that has such a file moves it to its history. */
  #save(values: readonly JudgedEntry[]): Promise<void> {
    const { policy, saveDropped } = this.#deps;
    const namespace = `@${policy()!.genesis.name}`;
    const others = values.filter(({ entry }) => entry.type !== "path");
    return saveDropped(others.map((value) => ({ ...value, namespace })));
  }

  /** Reports a failed write instead of throwing, so that a node with a full disk can still send its entries. */
  #tryWrite(write: () => void): void {
    try {
      write();
    } catch (error) {
      this.#deps.onCommitResult(toCoterieError(error));
    }
  }
}
