/**
 * The first frame of each side: its wall clock, the digests of its shards, and the members it heard from. The clocks
 * decide which entries the session covers (`sessionBound`).
 */
import { compareBytes } from "../core/codec.ts";
import { peerIdOf, publicKeyOf } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { Bound } from "../core/ports.ts";
import { refusalName } from "../state/quota.ts";
import { fromDescendingTimestamp } from "../state/tables.ts";
import type { ShardDigest } from "./digests.ts";
import type { Frame, HeardMember } from "./frames.ts";
import { syncLimits } from "./limits.ts";
import { boundOfTime } from "./negentropy.ts";
import { unknownRecency } from "./recency.ts";
import type { Session, SessionContext } from "./session.ts";

export type HelloFrame = Extract<Frame, { kind: "hello" }>;

/**
 * Where the entries of a session begin. Entries with timestamps beyond the slower clock and the tolerance are left out,
 * since one side would have to quarantine them.
 */
export function sessionBound(wallMs: number, peerWallMs: number = wallMs): Bound {
  return boundOfTime(Math.min(wallMs, peerWallMs) + limits.futureToleranceMs);
}

export function createHello(
  context: SessionContext,
  wallMs: number,
  digests: readonly ShardDigest[],
  answered?: HelloFrame,
): HelloFrame {
  const recency = context.recency?.describe(wallMs, answered?.recency) ?? unknownRecency;
  const refusals = context.replica.refusals().slice(0, syncLimits.syncRefusalsMax);
  return { kind: "hello", wallMs, digests, heard: heardMembers(context), recency, refusals };
}

/** Call this when both states are equal as far as the session covers them. `theirs` is the hello of the peer. */
export function onStatesEqual(
  { recency }: SessionContext,
  { lower }: Session,
  theirs: HelloFrame,
  wallMs: number,
): void {
  const upTo = fromDescendingTimestamp(lower.ts);
  recency?.onEqual(theirs.recency, upTo, Math.floor(Math.min(wallMs, theirs.wallMs)));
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

/**
 * Reports the peer's clock and members. `wallMs` is the local time at which the peer sent the frame, as far as known.
 * `saidOutdated`: what this node told the peer; another session may have brought it up to date since.
 */
export function applyHello(
  { emit, recency }: SessionContext,
  session: Session,
  frame: HelloFrame,
  {
    wallMs,
    mayBeLate,
    saidOutdated,
  }: { readonly wallMs: number; readonly mayBeLate: boolean; readonly saidOutdated: boolean },
): void {
  const { peer } = session;
  session.refusals = new Set(frame.refusals.map(refusalName));
  recency?.followHorizon(frame.recency, wallMs);
  if (frame.recency.outdated && saidOutdated && recency !== undefined) {
    session.isTooLate = (now) => !recency.mayMergeOutdated(now.wallMs);
  }
  emit({ kind: "clockOffset", peer, offsetMs: Math.round(frame.wallMs - wallMs), mayBeLate });
  for (const { key, ageSeconds } of frame.heard) {
    emit({ kind: "memberHeard", member: peerIdOf(key), ageMs: ageSeconds * 1000 });
  }
}
