/** Turns some puts of a story into deposited ones. */
import type { Prng } from "../prng.ts";
import type { Act, Meeting, Story } from "./story.ts";

/**
 * Unless the batch `arrives`, its gossip is lost. The holder then `waits`, or at once reads the key, makes a backup, or has its disk
 * copied with the deposit's row.
 */
const fates = ["arrives", "waits", "read", "backup", "backup", "snapshot", "snapshot"] as const;

export type DepositAct = {
  readonly kind: "deposit";
  readonly key: number;
  readonly fate: (typeof fates)[number];
};

/** The first laptop deposits a put, and all are killed before its batch arrives. The holder may then lie in a drawer with the row. */
export type LastPut = {
  readonly key: number;
  /** True if the author loses its power before the flush, so that only the deposit remains. */
  readonly isUnflushed: boolean;
};

export function withDeposits(story: Story, prng: Prng): Story {
  const deposited = (act: Act): Act =>
    act.kind === "put" ? { kind: "deposit", key: act.key, fate: prng.pick(fates) } : act;
  const meetings = story.meetings.map((meeting): Meeting => {
    const { atMs, cutShortMs, visits } = meeting;
    if (atMs < story.upgradeAtMs || cutShortMs !== undefined || visits.length < 2) return meeting;
    const lastPut = { key: prng.below(3), isUnflushed: prng.chance(0.4) };
    return {
      ...meeting,
      visits: visits.map((visit) => ({ ...visit, late: visit.late.map(deposited) })),
      ...(prng.chance(0.3) && { lastPut }),
    };
  });
  return { ...story, meetings, hasDeposits: true };
}
