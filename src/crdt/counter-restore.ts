/**
 * Adds an erased count to a counter again, so what was counted since stays. Several members may restore one erasure, each knowing
 * other additions. So the entry marks how much of each writer's sums is back (state/history/marks.ts), and adds only the rest.
 */
import { decodeEntry } from "../state/format/entry.ts";
import type { Erasure } from "../state/history/erasure-rows.ts";
import { marksOf, subjectOf, withMarks } from "../state/history/marks.ts";
import { isLater } from "../state/merge.ts";
import type { DeferredWrite } from "../state/write.ts";
import { counterAdd, decodeCounterSums } from "./counter.ts";

/** The marks have room for so many writers. One more mark has the timestamp up to which all older ones are back. */
const markedWritersMax = 100;

/** Writes nothing if all of it is back already. */
export function counterRestore(key: string, { entries }: Erasure): DeferredWrite {
  const latestFirst = entries.toSorted((a, b) => (isLater(a, b) ? -1 : 1));
  // Members that were away date one erasure differently, so the marks name the epoch that it ended.
  const { epoch = 0n } = decodeEntry(entries[0]!.encoded);
  const make: DeferredWrite["make"] = (live, at) => {
    const known = Array.from(live, ({ encoded }) => marksOf(decodeEntry(encoded)));
    const marked = (subject: number): bigint =>
      known.map((each) => each.get(subject) ?? 0n).reduce((a, b) => (a > b ? a : b), 0n);
    const floor = subjectOf(new Uint8Array(0), `restored ${epoch}`);
    const marks = new Map<number, bigint>();
    let by = 0n;
    for (const [index, row] of latestFirst.entries()) {
      const sums = decodeCounterSums(decodeEntry(row.encoded).body);
      if (sums === undefined || row.stamp <= marked(floor)) continue;
      for (const [part, sign] of [
        ["added", 1n],
        ["taken", -1n],
      ] as const) {
        const subject = subjectOf(row.writer, `${part} ${epoch}`);
        if (sums[part] <= marked(subject)) continue;
        by += sign * (sums[part] - marked(subject));
        if (index < markedWritersMax) marks.set(subject, sums[part]);
        else marks.set(floor, latestFirst[markedWritersMax]!.stamp);
      }
    }
    if (marks.size === 0) return undefined;
    const entry = counterAdd(key, by).make(live, at)!;
    return withMarks(entry, [marksOf(entry), marks]);
  };
  return { ...counterAdd(key, 0n), make };
}
