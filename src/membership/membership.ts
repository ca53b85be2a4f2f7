/**
 * Membership of the network. Joins the parts of this folder: the failure detector (detector.ts) says who is alive, members
 * publish metadata about themselves in namespace `sys` (metadata.ts), and both fill the member list (members.ts).
 */
import { toCoterieError } from "../core/errors.ts";
import type { Tags } from "../core/tags.ts";
import type { PeerId, ValidationResult } from "../core/ports.ts";
import {
  forkProofKeyPrefix,
  forksByMember,
  memberFromForkKey,
} from "../state/format/fork-proof.ts";
import { timestampMs } from "../state/hybrid-clock.ts";
import type { Replication } from "../state/writes/local-writes.ts";
import type { State } from "../state/state.ts";
import type { Roster } from "../trust/roster.ts";
import { getRegister, registerEntry, registerKeys } from "../crdt/register.ts";
import type { MemberStatus } from "./effects.ts";
import { HiddenMembers, MemberList } from "./members.ts";
import {
  decodeMetadata,
  LocalMetadata,
  memberFromKey,
  memberKey,
  type MemberMetadata,
  offlineIncarnationOf,
} from "./metadata.ts";
import { DetectorRunner, type DetectorRunnerDeps } from "./runner.ts";

const namespace = "sys";
/** Time for the last gossip messages to go out before connections close. */
const offlinePropagationMs = 150;
/** A machine that has not slept by then after its node announced it, does not. The time does not pass while it sleeps. */
const sleepBeginsMs = 10_000;

export type MembershipDeps = Omit<DetectorRunnerDeps, "onStatus"> & {
  readonly state: State;
  readonly replication: Replication;
  /** Who is a member; undefined if everybody with metadata is. */
  readonly roster: Roster | undefined;
};

export class Membership {
  readonly members: MemberList;
  readonly #deps: MembershipDeps;
  readonly #detector: DetectorRunner;
  readonly #hidden: HiddenMembers;
  readonly #metadata: LocalMetadata;
  /** Keys of fork proofs and retirements, by the member that they are about. */
  readonly #forkKeys = new Map<PeerId, Set<string>>();
  #cancelReturn: (() => void) | undefined;

  constructor(deps: MembershipDeps) {
    this.#deps = deps;
    this.members = new MemberList(deps.identity.peer, deps.roster, deps.net);
    this.#hidden = new HiddenMembers(deps.store, this.members);
    this.#detector = new DetectorRunner({
      ...deps,
      onStatus: (peer, status) => this.#onStatus(peer, status),
    });
    this.#metadata = new LocalMetadata({
      clock: deps.clock,
      log: deps.log,
      read: () => this.#readLocalMetadata(),
      write: (metadata) => this.#writeLocalMetadata(metadata),
    });
  }

  /** Starts to monitor the members. This node becomes one by `join`. */
  start(): void {
    this.#detector.start();
    const { replication, state } = this.#deps;
    for (const prefix of [memberKey(""), forkProofKeyPrefix()]) {
      this.#readMembers(registerKeys(state, namespace, prefix));
    }
    replication.onChange((changed) => this.#readMembers(changed.map(({ key }) => key)), namespace);
    this.#deps.roster?.onChange((changed) => this.#onRosterChange(changed));
  }

  #onRosterChange(changed: readonly PeerId[]): void {
    this.members.notifyChanged(changed);
    this.#feedPresence(changed);
  }

  #feedPresence(changed: readonly PeerId[]): void {
    const { peers = [], absent = [] } = Object.groupBy(changed, (peer) =>
      this.members.isPresent(peer) ? "peers" : "absent",
    );
    this.#detector.feed({ kind: "members", peers, absent });
  }

  stop(): void {
    this.#cancelReturn?.();
    this.#detector.stop();
  }

  /** Publishes this node's metadata, so that others list it as a member, and know where it can be reached. */
  join(name: string, version: string, labels: Tags, addresses?: readonly string[]): Promise<void> {
    return this.#metadata.start(name, version, labels, addresses);
  }

  /** Tells the others that this node goes offline, so that they do not report it as failed. */
  async goOffline(): Promise<void> {
    const { clock, identity, log } = this.#deps;
    this.#cancelReturn?.();
    this.#detector.feed({ kind: "offline" });
    try {
      await this.#metadata.setOffline(this.#detector.recordOf(identity.peer)?.incarnation);
    } catch (error) {
      log.warn("could not store that this node is going offline", {
        reason: toCoterieError(error).message,
      });
    }
    await clock.sleep(offlinePropagationMs);
  }

  /** Call this right before the machine sleeps. The node is offline until it wakes. */
  async prepareForSleep(): Promise<void> {
    await this.goOffline();
    this.#cancelReturn = this.#deps.clock.after(sleepBeginsMs, () => this.#goOnline());
  }

  #goOnline(): void {
    this.#cancelReturn?.();
    this.#detector.feed({ kind: "online" });
    void this.#metadata.setOnline();
    this.#checkReturn(this.#deps.identity.peer);
  }

  /** Waits for the next turn, since the detector takes no input while its effects are carried out. */
  #checkReturn(peer: PeerId): void {
    if (this.members.metadata(peer)?.offline !== true) return;
    this.#deps.clock.after(0, () => this.#readMembers([memberKey(peer)]));
  }

  /** This machine has slept, or only changed networks. */
  onInterrupted(hasSlept: boolean): void {
    this.#detector.feed({ kind: "interrupted" });
    if (hasSlept) this.#goOnline();
  }

  setLabels(labels: Tags): Promise<void> {
    return this.#metadata.setLabels(labels);
  }

  /** @internal */
  setAddresses(addresses: readonly string[]): Promise<void> {
    return this.#metadata.setAddresses(addresses);
  }

  /** Hides a member on this node until it is alive again. Throws the store's errors. */
  hide(peer: PeerId): void {
    this.#hidden.add(peer);
  }

  onPeer(peer: PeerId, up: boolean, isAgreed = false): void {
    this.members.setConnected(peer, up, this.#deps.clock.wallMs());
    this.#detector.feed({ kind: "peer", peer, up, isAgreed });
  }

  /** Handles a gossip message on the members topic. */
  receive(data: Uint8Array, from: PeerId): ValidationResult {
    return this.#detector.feed({ kind: "gossip", peer: from, bytes: data }) ?? "ignore";
  }

  #onStatus(peer: PeerId, status: MemberStatus): void {
    const { log } = this.#deps;
    this.members.setStatus(peer, status);
    log.info("member status changed", { peer, name: this.members.name(peer), status });
    if (status !== "offline") this.#checkReturn(peer);
    if (status !== "alive") return;
    try {
      this.#hidden.delete(peer);
    } catch (error) {
      const { code, message: reason } = toCoterieError(error);
      log.warn("could not save the hidden members", { code, reason });
    }
  }

  #readLocalMetadata(): Uint8Array | undefined {
    const { state, identity } = this.#deps;
    const key = memberKey(identity.peer);
    return getRegister(state, namespace, key)?.value.bytes;
  }

  #writeLocalMetadata(metadata: Uint8Array): Promise<bigint> {
    const { replication, identity } = this.#deps;
    const entry = registerEntry(memberKey(identity.peer), { kind: "json", bytes: metadata });
    return replication.write(namespace, [entry]);
  }

  /** Updates the members that these keys of `sys` are about. */
  #readMembers(keys: Iterable<string>): void {
    const { members } = this;
    const wasPresent = new Map<PeerId, boolean>();
    for (const key of keys) {
      const peer = memberFromKey(key) ?? memberFromForkKey(key);
      if (peer === undefined) continue;
      if (!wasPresent.has(peer)) wasPresent.set(peer, members.isPresent(peer));
      const record = getRegister(this.#deps.state, namespace, key);
      if (memberFromKey(key) === undefined) this.#setForkKey(peer, key, record !== undefined);
      else if (record === undefined) members.setMetadata(peer, undefined);
      else
        members.setMetadata(
          peer,
          this.#metadataOf(peer, record.value.bytes),
          timestampMs(record.stamp),
        );
    }
    if (wasPresent.size === 0) return;
    if (wasPresent.has(this.#deps.identity.peer)) void this.#metadata.onChanged();
    members.notifyChanged([...wasPresent.keys()]);
    const isSame = [...wasPresent].every(([peer, was]) => members.isPresent(peer) === was);
    if (!isSame) this.#feedPresence([...wasPresent.keys()]);
  }

  /** A later record overrules `offline`, since a full disk at either end keeps the entry from changing. */
  #metadataOf(peer: PeerId, bytes: Uint8Array): MemberMetadata | undefined {
    const metadata = decodeMetadata(bytes);
    const record = this.#detector.recordOf(peer);
    if (metadata?.offline !== true || record?.offline !== false) return metadata;
    const hasReturned =
      peer === this.#deps.identity.peer || record.incarnation > offlineIncarnationOf(bytes);
    return { ...metadata, offline: !hasReturned };
  }

  #setForkKey(peer: PeerId, key: string, exists: boolean): void {
    const keys = this.#forkKeys.get(peer) ?? new Set();
    if (exists) keys.add(key);
    else keys.delete(key);
    if (keys.size > 0) this.#forkKeys.set(peer, keys);
    else this.#forkKeys.delete(peer);
    this.members.setFork(peer, forksByMember(keys).get(peer));
  }
}
