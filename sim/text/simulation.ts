/**
 * Authors edit copies of one text, and the copies are merged by one of the roads in `roads.ts`. The result must be as in `oracle.ts`, for
 * one of the readings in `readings.ts`, or else a refusal that has a reason. Each seed also has a story of `data-files.ts`.
 */
import { Prng } from "../engine/prng.ts";
import type { Outcome } from "../simulation.ts";
import { simulateDataFile } from "./data-files.ts";
import {
  brokenLine,
  doubtedAtoms,
  expectedOf,
  mismatch,
  rivalValues,
  type Sight,
} from "./oracle.ts";
import { lookalikeZones, meets } from "./possible.ts";
import { readingsOf } from "./readings.ts";
import { type Road, roads } from "./roads.ts";
import { drawStory, type Edit, isRoutine, type Story, textOf } from "./story.ts";

export function simulateText(seed: number, print?: (line: string) => void): Outcome {
  const prng = new Prng(seed);
  const road = roads[seed % roads.length]!;
  const story = drawStory(prng, road.sight !== "sees both");
  print?.(`${road.name}, ${story.kind}: ${JSON.stringify(story.activities)}`);
  for (const author of [undefined, ...story.activities.keys()])
    print?.(`${author ?? "base"}: ${JSON.stringify(textOf(story, author))}`);
  const merged = road.merge(story, prng);
  const { result, violations } =
    merged === undefined ? judgeRefusal(road, story) : judge(road, story, merged);
  const trace = { hash: "", events: 0, virtualMs: 0, agreedMs: undefined };
  const data = simulateDataFile(prng, print);
  violations.push(...data.violations);
  const happened = { [`${road.name}: ${result}`]: 1, [data.result]: 1 };
  return { ...trace, acknowledged: story.edits.length, happened, violations };
}

type Verdict = { readonly result: string; readonly violations: string[] };

export function judge(road: Road, story: Story, merged: string): Verdict {
  let first: string | undefined;
  for (const reading of readingsOf(story, road.sight)) {
    const fault =
      faultOf(reading, road.sight, merged) ?? (road.canRefuse ? rivalValues(reading) : undefined);
    if (fault === undefined)
      return {
        result: reading === story ? "merged" : "merged, in another reading",
        violations: [],
      };
    first ??= fault;
  }
  return { result: "garbled", violations: [`garbled: ${road.name}, ${story.kind}: ${first}`] };
}

/** Only a merge that sees both sides can put back a line break that one of them has deleted. */
export function faultOf(story: Story, sight: Sight, merged: string): string | undefined {
  const wrong = mismatch(expectedOf(story, sight), merged);
  return wrong ?? (sight === "sees both" ? brokenLine(story, merged) : undefined);
}

export function judgeRefusal(road: Road, story: Story): Verdict {
  for (const reading of readingsOf(story, "blind")) {
    const reason = refusalReason(road, reading);
    if (reason !== undefined) return { result: `refused, since ${reason}`, violations: [] };
  }
  return {
    result: "refused",
    violations: [`refused: ${road.name}, ${story.kind}: the edits are apart`],
  };
}

/** What may cause a refusal in this story. */
function refusalReason(road: Road, story: Story): string | undefined {
  if (story.reordering !== undefined) return "text was moved or sorted";
  if (road.name === "folder" && changeSameLines(story)) return "both changed the same lines";
  if (changeSamePlace(story)) return "both changed the same place";
  return changeLookalikes(story) ? "a changed line is beside added or deleted ones" : undefined;
}

/** True if two authors changed the same or neighbouring lines by hand, or the same word or white space in any way. */
function changeSameLines(story: Story): boolean {
  const { atoms, edits } = story;
  const lines = [0];
  for (const atom of atoms) lines.push(lines.at(-1)! + Number(atom === "\n"));
  // Two changed words in a row are one change.
  const inWords = edits.filter(({ insert }) => /\S/.test(insert));
  const isAlone = (edit: Edit, at: number): boolean =>
    ![...inWords.slice(Math.max(0, at - 3), at), ...inWords.slice(at + 1, at + 4)].some(
      (other) =>
        other.author === edit.author && other.from <= edit.to + 1 && edit.from <= other.to + 1,
    );
  const series = Map.groupBy(inWords.filter(isAlone), ({ insert }) => insert);
  const repeated = new Set([...series.values()].filter(({ length }) => length >= 3).flat());
  const isByHand = (edit: Edit): boolean =>
    !isRoutine(edit) || (/\S/.test(edit.insert) && !repeated.has(edit));
  const isJoin = ({ from, to }: Edit): boolean => to === from + 1 && atoms[from] === "\n";
  const areClose = (a: Edit, b: Edit): boolean => {
    if (isByHand(a) && isByHand(b))
      return lines[a.from]! <= lines[b.to]! + 1 && lines[b.from]! <= lines[a.to]! + 1;
    if (a.from > b.to || b.from > a.to) return false;
    return isJoin(a) || isJoin(b) || (a.from === b.from && a.to === b.to);
  };
  const [ours, theirs] = [0, 1].map((author) => edits.filter((edit) => edit.author === author));
  return (
    doubtedAtoms(story).size > 0 ||
    ours!.some((edit) => theirs!.some((other) => areClose(edit, other)))
  );
}

/** True if the edits of two authors overlap, have only white space between them, or may be in one word. New lines at one place do not count. */
function changeSamePlace(story: Story): boolean {
  const { atoms, edits } = story;
  const isLineStart = (at: number): boolean => at === 0 || atoms[at - 1] === "\n";
  const addsLines = ({ from, to, insert }: Edit): boolean =>
    from === to && isLineStart(from) && insert.endsWith("\n");
  const repeats = (a: Edit, b: Edit): boolean => a.insert.includes(b.insert.trim());
  const meet = (a: Edit, b: Edit): boolean =>
    a.author !== b.author &&
    a.from <= b.from &&
    b.from - a.to <= 8 &&
    atoms.slice(a.to, b.from).join("").trim() === "" &&
    (!addsLines(a) || !addsLines(b) || repeats(a, b) || repeats(b, a));
  return doubtedAtoms(story).size > 0 || edits.some((a) => edits.some((b) => meet(a, b)));
}

/** True if an author changed a line that the other one has made hard to recognize. */
function changeLookalikes(story: Story): boolean {
  // A new line break between two new words looks like pasted lines.
  const edits = [0, 1].flatMap((author) =>
    story.edits
      .filter((edit) => edit.author === author)
      .map((edit, at, own): Edit => {
        const isNear = (other: Edit | undefined): boolean =>
          other !== undefined && /\S/.test(other.insert) && Math.abs(other.from - edit.from) <= 4;
        const isBetween = edit.insert === "\n" && isNear(own[at - 1]) && isNear(own[at + 1]);
        return isBetween && !(isRoutine(own[at - 1]!) && isRoutine(own[at + 1]!))
          ? { ...edit, kind: "records" }
          : edit;
      }),
  );
  return lookalikeZones(story, edits).some((zone) =>
    story.edits.some((edit) => edit.author !== zone.author && meets(zone, edit)),
  );
}
