/**
 * Makes the member tables of two nodes equal when they connect. One sends a `hello` with the digest of its table, and they then exchange
 * what differs (table-digests.ts). The hello is repeated until it has been answered, and
 * a few more times while the tables differ, in case a later frame was lost.
 */
import QuickLRU from "quick-lru";
import type { PeerId } from "../core/ports.ts";
import type { EffectList } from "./effects.ts";
import { membershipLimits } from "./limits.ts";
import type { LocalMember } from "./local-member.ts";
import type { MemberTable } from "./member-table.ts";
import { type BucketDigest, type MemberUpdate, pushPullFrames } from "./messages.ts";
import { earliest } from "./rebroadcast.ts";

/** The peer with the larger id leaves the first hello to the other for this long; also the first retry interval. */
const retryMsMin = 2_000;
const retryMsMax = 64_000;
const never = Number.POSITIVE_INFINITY;

type PushPullDeps = {
  readonly local: LocalMember;
  readonly members: MemberTable;
  readonly effects: EffectList;
};

type Neighbour = {
  /** Of the next hello. */
  dueMs: number;
  intervalMs: number;
  owesAnswer: boolean;
  comparisons: number;
  knowsHello: boolean;
};

export class PushPull {
  readonly #deps: PushPullDeps;
  readonly #self: PeerId;
  readonly #neighbours = new Map<PeerId, Neighbour>();
  /** Peers whose hello arrived before their connection was reported. */
  readonly #early = new QuickLRU<PeerId, true>({ maxSize: membershipLimits.unlistedMembersMax });

  constructor(deps: PushPullDeps) {
    this.#deps = deps;
    this.#self = deps.local.update.record.peer;
  }

  connected(peer: PeerId, nowMs: number): void {
    const isFirst = this.#early.delete(peer) || this.#self < peer;
    this.#neighbours.set(peer, {
      dueMs: nowMs + (isFirst ? 0 : retryMsMin),
      intervalMs: retryMsMin,
      owesAnswer: false,
      comparisons: 0,
      knowsHello: false,
    });
  }

  disconnected(peer: PeerId): void {
    this.#neighbours.delete(peer);
  }

  isConnected(peer: PeerId): boolean {
    return this.#neighbours.has(peer);
  }

  /** False until the neighbour has sent or answered a hello. */
  knowsHello(peer: PeerId): boolean {
    return this.#neighbours.get(peer)?.knowsHello === true;
  }

  get isAlone(): boolean {
    return this.#neighbours.size === 0;
  }

  neighbours(): Iterable<PeerId> {
    return this.#neighbours.keys();
  }

  tick(nowMs: number): void {
    for (const [peer, neighbour] of this.#neighbours) {
      if (nowMs < neighbour.dueMs) continue;
      neighbour.dueMs = nowMs + neighbour.intervalMs;
      neighbour.intervalMs = Math.min(retryMsMax, 2 * neighbour.intervalMs);
      this.sendHello(peer);
    }
  }

  nextMs(): number {
    return earliest(Array.from(this.#neighbours.values(), ({ dueMs }) => dueMs));
  }

  /** This node's record goes first, since it is often the only difference. */
  sendHello(peer: PeerId): void {
    const { local, members, effects } = this.#deps;
    const neighbour = this.#neighbours.get(peer);
    if (neighbour === undefined) return;
    neighbour.owesAnswer = true;
    this.sendUpdates(peer, [local.update]);
    effects.send(peer, { kind: "hello", digest: members.digests.digestOf(0) });
  }

  onHello(from: PeerId, digest: bigint): void {
    const neighbour = this.#neighbours.get(from);
    if (neighbour === undefined) {
      this.#early.set(from, true);
      return;
    }
    neighbour.knowsHello = true;
    this.sendUpdates(from, [this.#deps.local.update]);
    this.#sendDifference(from, [[0, digest]], { mustAnswer: true });
  }

  onDigests(from: PeerId, digests: readonly BucketDigest[]): void {
    const neighbour = this.#neighbours.get(from);
    if (neighbour === undefined) return;
    if (neighbour.owesAnswer) neighbour.comparisons++;
    neighbour.owesAnswer = false;
    neighbour.knowsHello = true;
    if (digests.length === 0 || neighbour.comparisons >= membershipLimits.tableComparisonsMax) {
      neighbour.dueMs = never;
    }
    this.#sendDifference(from, digests, { mustAnswer: false });
  }

  /** The neighbour's own record arrived. Unless a comparison is under way, it begins one. */
  onOwnRecord(from: PeerId): void {
    const neighbour = this.#neighbours.get(from);
    if (neighbour?.owesAnswer === false && !neighbour.knowsHello) neighbour.dueMs = never;
  }

  sendUpdates(peer: PeerId, updates: readonly MemberUpdate[]): void {
    for (const frame of pushPullFrames(updates)) this.#deps.effects.send(peer, frame);
  }

  /** Answers outdated updates with the newer ones. */
  sendNewer(to: PeerId, updates: readonly MemberUpdate[]): void {
    const newer = new Map<PeerId, MemberUpdate>();
    for (const { record } of updates) {
      const known = this.updateOf(record.peer);
      if (known && known.record.incarnation > record.incarnation) newer.set(record.peer, known);
    }
    this.sendUpdates(to, [...newer.values()]);
  }

  /** As `MemberTable.updateOf`, for this node too. */
  updateOf(peer: PeerId): MemberUpdate | undefined {
    return peer === this.#self ? this.#deps.local.update : this.#deps.members.updateOf(peer);
  }

  /** The digests go first, or the neighbour would send these updates back. */
  #sendDifference(
    to: PeerId,
    theirs: readonly BucketDigest[],
    { mustAnswer }: { readonly mustAnswer: boolean },
  ): void {
    const { members, effects } = this.#deps;
    const { digests, peers } = members.digests.compare(theirs);
    if (mustAnswer || digests.length > 0) effects.send(to, { kind: "digests", digests });
    const sent = peers.slice(0, membershipLimits.pushPullUpdatesMax);
    this.sendUpdates(
      to,
      sent.flatMap((peer) => this.updateOf(peer) ?? []),
    );
  }
}
