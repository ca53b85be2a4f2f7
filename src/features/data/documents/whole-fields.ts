/** A field of a data file is one value, however many words it has: `Bob Lee` and `Ann Wu` must not make `Bob Wu` of `Ann Lee`. */
import type { Span } from "../../../crdt/diff/align.ts";
import { applyHunks, type Hunk } from "../../../crdt/diff/hunks.ts";
import { type DataFormat, fieldsOf } from "./data-formats.ts";

/** True if a merged text has a field that none of the versions has. */
export function hasBlendedField(
  format: DataFormat | undefined,
  merged: string,
  versions: readonly string[],
): boolean {
  const valuesOf = (text: string): string[] =>
    fieldsOf(format, text).map(({ from, to }) => text.slice(from, to));
  const written = new Set(versions.flatMap(valuesOf));
  return valuesOf(merged).some((value) => !written.has(value));
}

/** Makes one replacement of each field that the hunks change, so that edits made apart meet there as rivals. */
export function withWholeFields(
  format: DataFormat | undefined,
  text: string,
  hunks: readonly Hunk[],
): Hunk[] {
  const passed: Hunk[] = [];
  let next = 0;
  for (const field of fieldsOf(format, text)) {
    while (next < hunks.length && hunks[next]!.from <= field.to) passed.push(hunks[next++]!);
    const start = passed.findLastIndex(({ to }) => to < field.from) + 1;
    const own = passed.slice(start).filter((hunk) => isInField(hunk, field));
    if (own.length === 0) continue;
    const span = {
      from: Math.min(own[0]!.from, field.from),
      to: Math.max(own.at(-1)!.to, field.to),
    };
    passed.splice(passed.indexOf(own[0]!, start), own.length, {
      ...span,
      insert: applyHunks(text, own, span),
    });
  }
  return [...passed, ...hunks.slice(next)];
}

/** New cells and rows beside a field are not its own. */
function isInField({ from, to, insert }: Hunk, field: Span): boolean {
  return (from < field.to && to > field.from) || (from === to && !/[",;\t\n]/.test(insert));
}
