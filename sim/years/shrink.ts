/** Cuts a failing story down: first its meetings, then its visits, and then what happens in each. */
import { minimize } from "../../testnet/lab/faults/minimize.ts";
import type { Act, Meeting, Mishap, Story, Visit } from "./story.ts";

type Part = Meeting | Visit | Mishap | Act;

export async function shrinkStory(
  story: Story,
  fails: (story: Story) => Promise<boolean>,
): Promise<Story> {
  let best = story;
  for (const partsOf of [meetingsOf, visitsOf, eventsOf, visitsOf]) {
    const before = best;
    const parts = partsOf(before);
    const withOnly = (kept: readonly Part[]): Story =>
      without(before, new Set<Part>(parts).difference(new Set(kept)));
    best = withOnly(await minimize<Part>(parts, (kept) => fails(withOnly(kept))));
  }
  return best;
}

const meetingsOf = ({ meetings }: Story): readonly Meeting[] => meetings;
const visitsOf = ({ meetings }: Story): Visit[] => meetings.flatMap(({ visits }) => visits);
const eventsOf = (story: Story): Part[] =>
  visitsOf(story).flatMap(({ mishap, early, late }) => [mishap ?? [], early, late].flat());

function without(story: Story, gone: ReadonlySet<Part>): Story {
  const stays = (part: Part): boolean => !gone.has(part);
  const cutVisit = ({ mishap, early, late, ...visit }: Visit): Visit => ({
    ...visit,
    mishap: mishap && stays(mishap) ? mishap : undefined,
    early: early.filter(stays),
    late: late.filter(stays),
  });
  const meetings = story.meetings
    .filter(stays)
    .map((meeting) => ({ ...meeting, visits: meeting.visits.filter(stays).map(cutVisit) }));
  return { ...story, meetings: meetings.filter(({ visits }) => visits.length > 0) };
}
