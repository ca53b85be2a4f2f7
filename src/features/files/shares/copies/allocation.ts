/**
 * Decides which members hold the copies of a share. Every member computes the same answer from the member list, so no
 * coordinator is needed.
 *
 * Weighted rendezvous hashing: for a share, each member has the score -w / ln(h), where h in (0, 1) is a hash of share and
 * member and w its free space; the members with the highest scores hold the share. (Thaler and Ravishankar, "Using
 * name-based mappings to increase hit rates", IEEE/ACM Transactions on Networking 6:1, 1998; the weights as in
 * Schindelhauer and Schomaker, "Weighted distributed hash tables", SPAA 2005.) When a member joins or leaves, only the
 * copies that it holds, or is to hold, move.
 *
 * Free space changes as shares are placed, which must not move them again. So the weight is rounded down to a power of two,
 * and current holders stay: a copy is dropped only above `copiesMax`, and a new one is made only below `copiesMin`.
 */
import { hash } from "node:crypto";
import type { PeerId } from "../../../../core/ports.ts";
import type { MemberStatus } from "../../../../membership/effects.ts";
import type { Share } from "../schemas.ts";
import type { EarlierCopy } from "../share-state.ts";

export type AllocationCandidate = {
  readonly peer: PeerId;
  readonly status: MemberStatus;
  /** Of its quota for files; undefined while the member has not published it. */
  readonly freeBytes: number | undefined;
};

export interface AllocationCandidates {
  readonly self: PeerId;
  list(): readonly AllocationCandidate[];
  /** Returns a function that unsubscribes. */
  onChange(handler: () => void): () => void;
}

export type ReplicationTarget = Pick<Share, "root" | "bytes" | "copiesMin" | "copiesMax"> & {
  /** The copies of the versions that it has replaced. */
  readonly earlier?: readonly EarlierCopy[];
  /** The holders that want to give up their copy (`handover.ts`). */
  readonly leaving?: readonly PeerId[];
};

/** A root with the members that share it, which never drop their own copy. */
export type SharedRoot = ReplicationTarget & { readonly owners: readonly PeerId[] };

export type Allocation = "fetch" | "drop" | "stay";

export type AllocationOptions = {
  /** Whether the copy that a member reports counts. Members with one that does not are not expected to fetch it either. */
  readonly counts?: (peer: PeerId) => boolean;
  /** How many members more than copies are missing should fetch one. */
  readonly spareFetchers?: number;
};

/**
 * What this member should do about a shared root. `holders` are the members that report a copy.
 *
 * 1. Holders that failed, left or are handing over do not count. A suspected one does, since most suspicions are refuted.
 * 2. Below `copiesMin`, the members with the highest scores among the others fetch it, as many as are missing.
 * 3. Above `copiesMax`, surplus holders drop it, those with the lowest hash first and owners never. Only holders that are
 *    alive are compared, so no member drops a copy because a suspected one has another.
 */
export function allocationOf(
  self: PeerId,
  share: SharedRoot,
  holders: readonly PeerId[],
  candidates: ReadonlyMap<PeerId, AllocationCandidate>,
  { counts = () => true, spareFetchers = 0 }: AllocationOptions = {},
): Allocation {
  const statusOf = (peer: PeerId): MemberStatus | undefined => candidates.get(peer)?.status;
  if (holders.includes(self) && isAliveOrSuspect(statusOf(self))) {
    const counted = [...new Set(holders)].filter(
      (peer) => peer === self || (counts(peer) && !share.leaving?.includes(peer)),
    );
    const alive = counted.filter((peer) => statusOf(peer) === "alive");
    return isExcessCopy(self, share, alive) ? "drop" : "stay";
  }
  const fetchers = expectedFetchers(share, holders, candidates, { counts, spareFetchers });
  return fetchers.includes(self) ? "fetch" : "stay";
}

/** The members that should fetch a missing copy. */
export function expectedFetchers(
  share: ReplicationTarget,
  holders: readonly PeerId[],
  candidates: ReadonlyMap<PeerId, AllocationCandidate>,
  { counts = () => true, spareFetchers = 0 }: AllocationOptions = {},
): PeerId[] {
  const present = [...new Set(holders)].filter((peer) =>
    isAliveOrSuspect(candidates.get(peer)?.status),
  );
  const staying = present.filter((peer) => !share.leaving?.includes(peer));
  const missing = share.copiesMin - staying.filter(counts).length;
  if (missing <= 0) return [];
  const ranked = rankCandidates(share, [...candidates.values()]);
  const able = new Set([...ranked, ...updaters(share, candidates)]);
  const others = [...able].filter((peer) => !present.includes(peer));
  return others.slice(0, missing + spareFetchers);
}

/** The members that have room for a share if it has enough blocks in common with their earlier version. */
function updaters(
  { bytes, earlier = [] }: ReplicationTarget,
  candidates: ReadonlyMap<PeerId, AllocationCandidate>,
): PeerId[] {
  return earlier
    .filter((copy) => {
      const { status, freeBytes = 0 } = candidates.get(copy.holder) ?? {};
      return status === "alive" && freeBytes + copy.bytes >= bytes;
    })
    .map(({ holder }) => holder)
    .toSorted();
}

/** The members whose copies count. */
export function presentMembers(candidates: AllocationCandidates): ReadonlySet<PeerId> {
  const present = candidates.list().filter(({ status }) => isAliveOrSuspect(status));
  return new Set(present.map(({ peer }) => peer));
}

function isAliveOrSuspect(status: MemberStatus | undefined): boolean {
  return status === "alive" || status === "suspect";
}

function isExcessCopy(
  self: PeerId,
  { root, copiesMax, owners }: SharedRoot,
  alive: readonly PeerId[],
): boolean {
  const spares = alive
    .filter((peer) => !owners.includes(peer))
    .toSorted((a, b) => uniformHash(root, a) - uniformHash(root, b) || (a < b ? -1 : 1));
  return spares.slice(0, Math.max(0, alive.length - copiesMax)).includes(self);
}

/** Members with enough free space for a share, the highest score first. */
export function rankCandidates(
  share: ReplicationTarget,
  candidates: readonly AllocationCandidate[],
): PeerId[] {
  return candidates
    .filter(({ status, freeBytes = 0 }) => status === "alive" && freeBytes >= share.bytes)
    .map(({ peer, freeBytes = 0 }) => ({
      peer,
      score: scoreOf(share.root, peer, weightOf(freeBytes)),
    }))
    .filter(({ score }) => score > 0)
    .toSorted((a, b) => b.score - a.score || (a.peer < b.peer ? -1 : 1))
    .map(({ peer }) => peer);
}

/** Free MiB, rounded down to a power of two; 0 below 1 MiB. */
export function weightOf(freeBytes: number): number {
  const unit = 2 ** 20;
  return freeBytes < unit ? 0 : 2 ** Math.floor(Math.log2(freeBytes / unit));
}

export function scoreOf(root: string, peer: PeerId, weight: number): number {
  return weight === 0 ? 0 : -weight / Math.log(uniformHash(root, peer));
}

const hashPrefix = "coterie share placement v1";

/** Uniform in (0, 1): the first 52 bits of SHA-256(prefix, 0, root, 0, member) plus 1/2, over 2^52. */
export function uniformHash(root: string, peer: PeerId): number {
  const digest = hash("sha256", `${hashPrefix}\0${root}\0${peer}`, "buffer");
  const bits = digest.readUInt32BE(0) * 2 ** 20 + (digest.readUInt32BE(4) >>> 12);
  return (bits + 0.5) / 2 ** 52;
}

/** Adds a share to what is known of its root: several names for one root get as many copies as the highest asks for. */
export function mergeCopies(known: SharedRoot | undefined, share: Share): SharedRoot {
  const { root, bytes, copiesMin, copiesMax, owner } = share;
  if (known === undefined) return { root, bytes, copiesMin, copiesMax, owners: [owner] };
  return {
    root,
    // a wrong size would keep members with less space from having a copy
    bytes: Math.min(bytes, known.bytes),
    copiesMin: Math.max(copiesMin, known.copiesMin),
    copiesMax: Math.max(copiesMax, known.copiesMax),
    owners: known.owners.includes(owner) ? known.owners : [...known.owners, owner],
  };
}
