/** Edits of a text by position, and how large ones are divided. */

/** Deletes `remove` UTF-16 units at a position and inserts text there. Positions refer to the text after earlier splices. */
export type Splice = { readonly at: number; readonly remove: number; readonly insert: string };

/**
 * Limits of one update that keep it under `limits.valueBytesMax`: a struct takes at most 40 bytes besides its text, a
 * deleted unit in a range of its own 14, a unit of text 3.
 */
const portionMax = { splices: 1_000, inserted: 16_384, removed: 8_192 };

/** Groups splices by `portionMax`, and splits those that are too large on their own. */
export function* portions(splices: Iterable<Splice>): Generator<Splice[]> {
  let portion: Splice[] = [];
  let inserted = 0;
  let removed = 0;
  for (const splice of splitLargeSplices(splices)) {
    const fits =
      portion.length < portionMax.splices &&
      inserted + splice.insert.length <= portionMax.inserted &&
      removed + splice.remove <= portionMax.removed;
    if (!fits) {
      yield portion;
      portion = [];
      inserted = 0;
      removed = 0;
    }
    portion.push(splice);
    inserted += splice.insert.length;
    removed += splice.remove;
  }
  if (portion.length > 0) yield portion;
}

export function* splitLargeSplices(splices: Iterable<Splice>): Generator<Splice> {
  for (const { at, remove, insert } of splices) {
    let rest = remove;
    for (; rest > portionMax.removed; rest -= portionMax.removed) {
      yield { at, remove: portionMax.removed, insert: "" };
    }
    let from = 0;
    while (insert.length - from > portionMax.inserted) {
      const to = characterBoundary(insert, from + portionMax.inserted);
      yield { at: at + from, remove: rest, insert: insert.slice(from, to) };
      rest = 0;
      from = to;
    }
    yield { at: at + from, remove: rest, insert: insert.slice(from) };
  }
}

/** The position, or the one before it where it would split a surrogate pair. */
function characterBoundary(text: string, at: number): number {
  return splitsSurrogatePair(text, at) ? at - 1 : at;
}

/** True when the units before and after this position are one character. */
export function splitsSurrogatePair(text: string, at: number): boolean {
  const before = text.charCodeAt(at - 1);
  const after = text.charCodeAt(at);
  return before >= 0xd800 && before <= 0xdbff && after >= 0xdc00 && after <= 0xdfff;
}
