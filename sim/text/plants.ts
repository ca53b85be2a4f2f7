/** Each of these plants takes one rule out of the text merge, so that `--text` must find the fault. */
import type { Plant } from "../plant.ts";

const found = (seed: number, violation: RegExp): Plant["found"] => ({
  mode: ["--text"],
  seed,
  seedsMax: 500,
  violation,
});

export const textPlants: Readonly<Record<string, Plant>> = {
  /** Past the search's reach, everything counts as changed. */
  "coarse-difference": {
    file: "src/crdt/diff/align.ts",
    from: "const shared =",
    to: "if (!isFound) return;\nconst shared =",
    found: found(3, /^garbled: /),
  },
  /** A clause without spaces is one word. */
  "clause-is-a-word": {
    file: "src/crdt/diff/tokens.ts",
    from: "[^\\P{L}${unspaced}]",
    to: "\\p{L}",
    found: found(73, /^garbled: .*(?:chinese|japanese|thai)/),
  },
  /** A change in moved text is merged. */
  "moves-unnoticed": {
    file: "src/crdt/merge-text.ts",
    from: "return spans.some(",
    to: "return [].some(",
    found: found(30, /^garbled: (?:doc edit|folder),/),
  },
  /** The first alignment stands beside a pasted passage. */
  "words-scattered": {
    file: "src/crdt/diff/words.ts",
    from: "realign(a, b, alignment.matches, budget);",
    to: "",
    found: found(226, /^garbled: /),
  },
};
