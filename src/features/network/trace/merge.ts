/**
 * Merges the answers of all members to one timeline on this node's clock. As in NTP (RFC 5905), an answer is assumed to have
 * been given halfway between question and arrival, so the difference of the clocks is known to half of that time.
 */
import type { PeerId } from "../../../core/ports.ts";
import type { TraceAnswer } from "./protocol.ts";
import type { TracedMember } from "./schema.ts";

/** `sentMs` is the wall clock when the question was sent; the answer arrived after `tookMs`. */
export type Exchange = {
  readonly answer: TraceAnswer;
  readonly sentMs: number;
  readonly tookMs: number;
};

/** The result of a member that did not answer is the reason. */
export type Reply = {
  readonly peer: PeerId;
  readonly name: string;
  readonly result: Exchange | string;
};

type Timeline = {
  /** When the write began; null if its writer has no record of it. */
  readonly startedAt: number | null;
  /** Members other than the writer, and how many of them have the write. */
  readonly others: number;
  readonly reached: number;
  /** From the write, or else from its first known arrival, until the last of them had applied it. */
  readonly withinMs: number | null;
  readonly members: TracedMember[];
};

/** Clocks are read in whole milliseconds. */
const resolutionMs = 1;

export function mergeReplies(writer: PeerId, replies: readonly Reply[]): Timeline {
  const members = replies.map(toTracedMember).toSorted(byArrival);
  const others = members.filter(({ peerId }) => peerId !== writer);
  const startedAt = members.find(({ via }) => via === "local")?.receivedAt ?? null;
  const arrivals = others.flatMap(({ receivedAt }) => receivedAt ?? []);
  const applied = others.flatMap(({ appliedAt }) => appliedAt ?? []);
  const beganAt = startedAt ?? Math.min(...arrivals);
  return {
    startedAt,
    others: others.length,
    reached: others.filter(({ outcome }) => outcome === "received" || outcome === "stored").length,
    withinMs: applied.length === 0 ? null : Math.max(0, Math.max(...applied) - beganAt),
    members,
  };
}

function toTracedMember({ peer, name, result }: Reply): TracedMember {
  const unknown = {
    peerId: peer,
    name,
    reason: null,
    via: null,
    from: null,
    receivedAt: null,
    appliedAt: null,
    durableAt: null,
    clockOffsetMs: null,
    clockErrorMs: null,
  };
  if (typeof result === "string") return { ...unknown, outcome: "unknown", reason: result };
  const { answer, sentMs, tookMs } = result;
  const { arrival, isStored, clockMs } = answer;
  const clockOffsetMs = clockMs - (sentMs + tookMs / 2);
  const known = { ...unknown, clockOffsetMs, clockErrorMs: tookMs / 2 + resolutionMs };
  if (arrival === undefined) return { ...known, outcome: isStored ? "stored" : "missing" };
  const { via, from = null, receivedMs, appliedMs, durableMs } = arrival;
  return {
    ...known,
    outcome: "received",
    via,
    from,
    receivedAt: receivedMs - clockOffsetMs,
    appliedAt: appliedMs - clockOffsetMs,
    durableAt: durableMs === undefined ? null : durableMs - clockOffsetMs,
  };
}

const outcomeOrder = ["received", "stored", "missing", "unknown"];

/** The writer is first, even if the error of a clock puts an arrival before the write. */
function byArrival(a: TracedMember, b: TracedMember): number {
  const rank = outcomeOrder.indexOf(a.outcome) - outcomeOrder.indexOf(b.outcome);
  const writerFirst = Number(b.via === "local") - Number(a.via === "local");
  return (
    rank || writerFirst || (a.receivedAt ?? 0) - (b.receivedAt ?? 0) || (a.name < b.name ? -1 : 1)
  );
}
