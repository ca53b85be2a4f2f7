/** Each of these plants takes away one way back, so that `--careless` must find the loss. */
import type { Plant } from "../plant.ts";

const found = (seed: number, violation: RegExp, seedsMax = 100): Plant["found"] => ({
  mode: ["--careless"],
  seed,
  seedsMax,
  violation,
});

export const carelessPlants: Readonly<Record<string, Plant>> = {
  /** The history keeps nothing of a deleted counter, record, log or document. */
  "deletion-erases-for-good": {
    file: "src/history/erasures.ts",
    from: "if (erased === undefined)",
    to: 'if (erased === undefined || erased.kind === "epoch")',
    found: found(1, /^erased (unseen|lately)/),
  },
  /** Work that its eraser had never seen expires like any other, and nothing says so. */
  "unseen-work-unheld": {
    file: "src/history/erasures.ts",
    from: "if (unseen.length > 0 ||",
    to: "if (",
    found: found(1, /^erased unseen/),
  },
  /** The history keeps nothing of a counter or a document that an import reverts. */
  "import-erases-for-good": {
    file: "src/history/erasures.ts",
    from: "this.#encode(erasure) ?? []",
    to: "[]",
    found: found(34, /^erased (unseen|lately)/, 400),
  },
  /** The lasting writer signs counters and records right after a start. */
  "rollback-forgets": {
    file: "src/state/author/start-writer.ts",
    from: "this.#inDoubt = inherited;",
    to: "",
    found: found(18, /^lost, although/),
  },
  /** One member is taken to have all that a rollback has undone. */
  "one-witness": {
    file: "src/state/author/start-writer.ts",
    from: "return !this.#equalled.has(peer) &&",
    to: "return false &&",
    found: found(57, /^lost, although/, 400),
  },
  /** Each member that undoes the deletion of a counter adds its count. */
  "count-restored-twice": {
    file: "src/features/data/erasures/counter-restore.ts",
    from: "addTo(present, restoredSourcesOf(decodeEntry(encoded)))",
    to: "decodeEntry(encoded)",
    found: found(15, /^restored twice/),
  },
};
