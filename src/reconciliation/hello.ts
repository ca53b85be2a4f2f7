/**
 * The first frame of each side: its wall clock, the digests of its shards, and the members it heard from. The clocks
 * decide which entries the session covers (`sessionBound`).
 */
import { compareBytes } from "../core/codec.ts";
import { protocolError } from "../core/errors.ts";
import { authorBytes, peerIdOf, publicKeyOf } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { Bound, Refusal } from "../core/ports.ts";
import { refusalName } from "../state/quota.ts";
import { fromDescendingTimestamp } from "../state/storage/tables.ts";
import type { ShardDigest } from "./digests.ts";
import type { Frame, HeardMember } from "./frames.ts";
import { syncLimits } from "./limits.ts";
import { boundOfTime } from "./negentropy.ts";
import { type PeerRecency, unknownRecency } from "./recency.ts";
import type { Session, SessionContext } from "./session.ts";

export type HelloFrame = Extract<Frame, { kind: "hello" }>;

/** Asks for the whole version vector. Released nodes refuse a hello with a new field, but ignore a refusal of nobody. */
const vectorRequest: Refusal = { author: new Uint8Array(authorBytes), deletions: false };
/** Says that the sender has not finished its first sync, so being equal to it proves nothing. */
const fillingMark: Refusal = { author: new Uint8Array(authorBytes).fill(0xff), deletions: false };

/**
 * Where the entries of a session begin. Entries with timestamps beyond the slower clock and the tolerance are left out,
 * since one side would have to quarantine them.
 */
export function sessionBound(wallMs: number, peerWallMs: number = wallMs): Bound {
  return boundOfTime(Math.min(wallMs, peerWallMs) + limits.futureToleranceMs);
}

export function sendHello(
  context: SessionContext,
  session: Session,
  wallMs: number,
  digests: readonly ShardDigest[],
  answered?: HelloFrame,
): void {
  const { peer } = session;
  const described = context.recency?.describe(peer, wallMs, answered?.recency);
  const { wantsVector, ...recency } = described ?? { ...unknownRecency, wantsVector: false };
  if (wantsVector) session.versionPages = [];
  session.lastBatchNumber = context.recency?.lastBatchNumber ?? 0;
  const refusals = [
    ...(wantsVector ? [vectorRequest] : []),
    ...(context.isFilling?.() ? [fillingMark] : []),
    ...context.replica.refusals(),
  ];
  session.send({
    kind: "hello",
    wallMs,
    digests,
    heard: heardMembers(context),
    recency,
    refusals: refusals.slice(0, syncLimits.syncRefusalsMax),
  });
}

/** Sends the whole version vector if the peer's hello asks for it, and returns true then. */
export function sendVersions(
  { recency }: SessionContext,
  session: Session,
  theirs: HelloFrame,
): boolean {
  if (recency === undefined || !lists(theirs, vectorRequest)) return false;
  for (const versions of recency.versionPages()) session.send({ kind: "versions", versions });
  return true;
}

function lists({ refusals }: HelloFrame, mark: Refusal): boolean {
  return refusals.some((refusal) => refusalName(refusal) === refusalName(mark));
}

export function receiveVersions(
  { versionPages }: Session,
  { versions }: Extract<Frame, { kind: "versions" }>,
): void {
  if (versionPages === undefined) protocolError("versions that were not requested");
  if (versionPages.push(versions) > syncLimits.syncVersionPagesMax)
    protocolError("too many versions");
}

export function peerRecency({ versionPages = [] }: Session, { recency }: HelloFrame): PeerRecency {
  const versions = recency.versions.concat(...versionPages);
  return { ...recency, versions, isWhole: versionPages.length > 0 };
}

/** Call this when both states are equal as far as the session covers them. `theirs` is the hello of the peer. */
export function onStatesEqual(
  { recency }: SessionContext,
  session: Session,
  theirs: HelloFrame,
  wallMs: number,
): void {
  const stamp = fromDescendingTimestamp(session.lower.ts);
  const compared = { batchNumber: session.lastBatchNumber, stamp };
  recency?.onEqual(session.peer, peerRecency(session, theirs), compared, Math.floor(wallMs));
}

function heardMembers({ recentlyHeard }: SessionContext): HeardMember[] {
  return recentlyHeard()
    .toSorted((a, b) => a.ageMs - b.ageMs)
    .slice(0, limits.heardMembersMax)
    .map(({ peer, ageMs }) => ({
      key: publicKeyOf(peer),
      ageSeconds: Math.max(0, Math.ceil(ageMs / 1000)),
    }))
    .toSorted((a, b) => compareBytes(a.key, b.key));
}

/** Reports the peer's clock and members. `wallMs` is the local time at which the peer sent the frame, as far as known. */
export function applyHello(
  { emit, recency }: SessionContext,
  session: Session,
  frame: HelloFrame,
  { wallMs, mayBeLate }: { readonly wallMs: number; readonly mayBeLate: boolean },
): void {
  const { peer } = session;
  const refusals = new Set(frame.refusals.map(refusalName));
  refusals.delete(refusalName(vectorRequest));
  session.isPeerFilling = refusals.delete(refusalName(fillingMark));
  session.refusals = refusals;
  session.receivedEntries.sieve = recency?.sieve(peer, frame.recency);
  emit({ kind: "clockOffset", peer, offsetMs: Math.round(frame.wallMs - wallMs), mayBeLate });
  for (const { key, ageSeconds } of frame.heard) {
    emit({ kind: "memberHeard", member: peerIdOf(key), ageMs: ageSeconds * 1000 });
  }
}
