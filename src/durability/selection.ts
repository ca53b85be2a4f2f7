/** Whom to audit, and when: the choices of `sync`, farewells, verdicts and the background. */
import type { PeerId } from "../core/ports.ts";
import { isNothing, isSettled } from "./amount.ts";
import type { Contact, DataReport, HolderReport } from "./auditor.ts";
import type { DataProgress, MemberProgress } from "./data-sync.ts";
import { durabilityLimits } from "./limits.ts";

/** The last audit of one member and data set. It has no `tookMs` while it runs. */
export type Attempt = {
  readonly beganMs: number;
  tookMs?: number;
  /** Attempts in a row after which the member lacked something, or did not answer. */
  misses: number;
};

type AttemptOf = (peer: PeerId) => Attempt | undefined;
type Holdings = Pick<DataReport, "holders" | "onlyHere">;
type PlannedAudit = { readonly peer: PeerId; readonly atMs: number };

/** After an audit, the next one waits for this multiple of its duration. */
type Pause = { readonly factor: number; readonly msMax: number };
const pauseForUser: Pause = { factor: 2, msMax: 2_000 };
const pauseInBackground: Pause = { factor: 50, msMax: 30_000 };

/** Changes that came from others are safe there, and can wait this long. */
export const relaxedMs = 30_000;
const backoffMs = 1_000;
const backoffMsMax = 600_000;
/** Each time this passes, `sync` asks one more member than its goal needs. */
const widenMs = 250;

/** Returns the required members, and the most promising others. */
export function chooseForSync(
  { members, copies, copiesWanted }: Pick<DataProgress, "members" | "copies" | "copiesWanted">,
  waitedMs: number,
  isConnected: (peer: PeerId) => boolean,
): PeerId[] {
  const open = members.filter((each) => !each.isDone && each.contact !== "offline");
  const required = open.filter(({ isRequired }) => isRequired);
  const spare = Math.min(durabilityLimits.spareMembersMax, waitedMs / widenMs);
  const wanted = copies >= copiesWanted ? 0 : copiesWanted - copies - required.length + spare;
  const rankOf = ({ peer, contact, lacks }: MemberProgress): number =>
    contact !== "online" || lacks.reason !== undefined ? 2 : Number(!isConnected(peer));
  const others = open
    .filter(({ isRequired }) => !isRequired)
    .toSorted((a, b) => rankOf(a) - rankOf(b) || a.lacks.items - b.lacks.items);
  return [...required, ...others.slice(0, Math.max(0, wanted))].map(({ peer }) => peer);
}

/** A farewell asks the holders that are due, and the others until one has confirmed everything. */
export function chooseForFarewell(
  holder: { readonly contact: Contact; readonly isDue: boolean },
  isConfirmed: boolean,
): "ask" | "offline" | "skip" {
  if (holder.contact === "offline") return "offline";
  return holder.isDue || !isConfirmed ? "ask" : "skip";
}

/** A verdict asks all whose receipts are outdated. */
export function chooseForVerdict(report: Holdings, lastOf: AttemptOf): PlannedAudit[] {
  return outdatedOf(report, lastOf).map(({ peer }) => ({
    peer,
    atMs: dueMs(lastOf(peer), pauseForUser),
  }));
}

/** The background asks the most reliable members, until a few have everything. */
export function chooseForBackground(
  report: Holdings,
  lastOf: AttemptOf,
  auditsMax: number,
): PlannedAudit[] {
  const outdated = outdatedOf(report, lastOf);
  const current = report.holders.filter(
    (each) => isNothing(each.lacks) && !outdated.includes(each),
  );
  const missing = Math.max(0, durabilityLimits.backgroundCopies - current.length);
  const missesOf = (peer: PeerId): number => lastOf(peer)?.misses ?? 0;
  return outdated
    .toSorted((a, b) => missesOf(a.peer) - missesOf(b.peer))
    .slice(0, Math.min(missing, auditsMax))
    .map(({ peer }) => {
      const backoff = Math.min(backoffMsMax, backoffMs * (2 ** missesOf(peer) - 1));
      const leastMs = Math.max(backoff, report.onlyHere.items > 0 ? 0 : relaxedMs);
      return { peer, atMs: dueMs(lastOf(peer), pauseInBackground, leastMs) };
    });
}

function outdatedOf({ holders, onlyHere }: Holdings, lastOf: AttemptOf): HolderReport[] {
  const able = holders.filter(({ contact }) => contact === "online" || contact === "silent");
  const neighbours = able.filter(({ peer, isIndirect, lacks }) => {
    if (isIndirect) return false;
    const last = lastOf(peer);
    return !isSettled(lacks) || last?.tookMs === undefined || last.misses > 0;
  });
  const mayConfirm = ({ peer }: HolderReport): boolean => !lastOf(peer)?.misses;
  if (onlyHere.items === 0 || neighbours.some(mayConfirm)) return neighbours;
  if (able.some(({ lacks }) => isNothing(lacks))) return neighbours; // The rest is withheld.
  // The same few are dialled each time, or data that nobody takes would connect this node to all.
  const dialled = able
    .slice(0, durabilityLimits.dialledHoldersMax)
    .filter(({ isIndirect, lacks }) => isIndirect && !isSettled(lacks));
  return [...neighbours, ...dialled];
}

function dueMs(last: Attempt | undefined, pause: Pause, leastMs = 0): number {
  if (last === undefined) return -Infinity;
  const { beganMs, tookMs = Infinity } = last;
  return beganMs + tookMs + Math.max(leastMs, Math.min(pause.msMax, tookMs * pause.factor));
}
