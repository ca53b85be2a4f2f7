/** In some stories, people also edit documents in every run, between their other writes. Each run does so under a new writer id. */
import type { Prng } from "../engine/prng.ts";
import type { Act, Story } from "./story.ts";

export const editorsChance = 0.3;

const kinds = [
  ...(["edit", "edit", "edit", "edit", "edit", "edit", "put", "put", "delete"] as const),
  ...(["doc compact", "doc compact", "step clock", "step clock"] as const),
];

export function withEditors(story: Story, prng: Prng): Story {
  const act = (): Act => {
    return {
      kind: prng.chance(0.02) ? "doc delete" : prng.pick(kinds),
      key: prng.pick([0, 0, 0, 1]),
    };
  };
  const acts = (most: number): Act[] => Array.from({ length: prng.below(most + 1) }, act);
  const meetings = story.meetings.map((meeting) => {
    const visits = meeting.visits.map((visit) => {
      return { ...visit, early: [...acts(3), ...visit.early], late: [...visit.late, ...acts(6)] };
    });
    return { ...meeting, visits };
  });
  const sizes = { allSpans: prng.pick([8, 32, 128]), recentUpdates: prng.pick([2, 8, 32]) };
  return { ...story, meetings, sizes: { ...story.sizes, ...sizes } };
}
