/** Each of these plants takes one rule out of the text merge, so that `--text` must find the fault. */
import type { Plant } from "../plant.ts";

const found = (seed: number, violation: RegExp): Plant["found"] => ({
  mode: ["--text"],
  seed,
  seedsMax: 1_500,
  violation,
});

export const textPlants: Readonly<Record<string, Plant>> = {
  /** Past the search's reach, everything counts as changed. */
  "coarse-difference": {
    file: "src/crdt/diff/align.ts",
    from: "const shared =",
    to: "if (!isFound) return;\nconst shared =",
    found: found(398, /^garbled: /),
  },
  /** Changes of different letters in one value both apply. */
  "values-mixed": {
    file: "src/crdt/diff/text-diff.ts",
    from: "return widenToValues(base, other, separate);",
    to: "return separate;",
    found: found(129, /^garbled: folder,/),
  },
  /** A change of white space applies, whatever the other side has put beside it. */
  "lines-swallowed": {
    file: "src/crdt/seams.ts",
    from: "mostBreaks(gap, needed, alsoNeeded)",
    to: "gap",
    found: found(39, /^garbled: folder, .* is no longer a line/),
  },
  /** A changed line is guessed among similar pasted ones. */
  "lookalikes-guessed": {
    file: "src/crdt/diff/text-diff.ts",
    from: ", ...guessed]",
    to: "]",
    found: found(359, /^garbled: (?:doc edit|folder),/),
  },
  /** Edits that were made apart are written wherever they have met. */
  "rivals-unnoticed": {
    file: "src/features/data/documents/rivals.ts",
    from: "return lines;",
    to: "return [];",
    found: found(201, /^(?:garbled: doc edit offline|misread: \w+ apart)/),
  },
  /** A change in moved text is merged. */
  "moves-unnoticed": {
    file: "src/crdt/merge-text.ts",
    from: "return spans.some(",
    to: "return [].some(",
    found: found(10, /^garbled: (?:doc edit|folder),/),
  },
};
