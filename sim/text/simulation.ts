/**
 * Authors edit copies of one text, and the copies are merged by one of the roads in `roads.ts`. The result must be as in `oracle.ts`, or
 * else a refusal that has a reason.
 */
import { Prng } from "../engine/prng.ts";
import type { Outcome } from "../simulation.ts";
import { isRoutine } from "./ambiguity.ts";
import { expectedOf, mismatch } from "./oracle.ts";
import { type Road, roads } from "./roads.ts";
import { drawStory, type Edit, type Story, textOf } from "./story.ts";

export function simulateText(seed: number, print?: (line: string) => void): Outcome {
  const prng = new Prng(seed);
  const road = roads[seed % roads.length]!;
  const story = drawStory(prng, road.isBlind);
  print?.(`${road.name}, ${story.kind}: ${JSON.stringify(story.activities)}`);
  for (const author of [undefined, ...story.activities.keys()])
    print?.(`${author ?? "base"}: ${JSON.stringify(textOf(story, author))}`);
  const merged = road.merge(story, prng);
  const reason = refusalReason(road, story);
  const wrong = merged === undefined ? undefined : mismatch(expectedOf(story), merged);
  const violations = wrong === undefined ? [] : [`garbled: ${road.name}, ${story.kind}: ${wrong}`];
  if (merged === undefined && reason === undefined)
    violations.push(`refused: ${road.name}, ${story.kind}: the edits are apart`);
  const result = merged === undefined ? "refused" : "merged";
  const happened = { [`${road.name}, ${reason ?? "other edits"}: ${result}`]: 1 };
  const trace = { hash: "", events: 0, virtualMs: 0, agreedMs: undefined };
  return { ...trace, acknowledged: story.edits.length, happened, violations };
}

/** What may cause a refusal in this story. */
function refusalReason(road: Road, story: Story): string | undefined {
  if (story.reordering !== undefined) return "text was moved or sorted";
  return road.name === "folder" && changeSameLines(story) ? "edits of the same lines" : undefined;
}

/** True if two authors changed the same or neighbouring lines by hand, or the same word in any way. */
function changeSameLines({ atoms, edits }: Story): boolean {
  const lines = [0];
  for (const atom of atoms) lines.push(lines.at(-1)! + Number(atom === "\n"));
  const series = Map.groupBy(edits, ({ insert }) => insert);
  const isByHand = (edit: Edit): boolean =>
    !isRoutine(edit) || (/\S/.test(edit.insert) && series.get(edit.insert)!.length < 3);
  const areClose = (a: Edit, b: Edit): boolean =>
    isByHand(b)
      ? lines[a.from]! <= lines[b.to]! + 1 && lines[b.from]! <= lines[a.to]! + 1
      : a.from === b.from && a.to === b.to;
  return edits
    .filter(isByHand)
    .some((edit) => edits.some((other) => other.author !== edit.author && areClose(edit, other)));
}
