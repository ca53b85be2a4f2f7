/** Each of these plants takes away one way back, so that `--careless` must find the loss. */
import type { Plant } from "../plant.ts";

const found = (seed: number, violation: RegExp, seedsMax = 300): Plant["found"] => ({
  mode: ["--careless"],
  seed,
  seedsMax,
  violation,
});

export const carelessPlants: Readonly<Record<string, Plant>> = {
  /** The history keeps nothing of a deleted counter or record. */
  "deletion-erases-for-good": {
    file: "src/history/erasures.ts",
    from: "if (erased === undefined)",
    to: 'if (erased === undefined || erased.kind === "epoch")',
    found: found(3, /^erased (unseen|lately)/),
  },
  /** Work that its eraser had never seen expires like any other, and nothing says so. */
  "unseen-work-unheld": {
    file: "src/history/erasures.ts",
    from: "if (unseen.length === 0 &&",
    to: "if (",
    found: found(3, /^erased unseen/),
  },
  /** The history keeps nothing of a counter or a document that an import reverts. */
  "import-erases-for-good": {
    file: "src/history/erasures.ts",
    from: "encodeErasure(eraser, entries)",
    to: "[]",
    found: found(102, /^erased (unseen|lately)/, 1200),
  },
  /** The lasting writer signs counters and records right after a start. */
  "rollback-forgets": {
    file: "src/state/author/start-writer.ts",
    from: "this.#inDoubt = inherited;",
    to: "",
    found: found(54, /^lost, although/),
  },
  /** One member is taken to have all that a rollback has undone. */
  "one-witness": {
    file: "src/state/author/start-writer.ts",
    from: "return !this.#equalled.has(peer) &&",
    to: "return false &&",
    found: found(171, /^lost, although/, 1200),
  },
  /** A read adds the counts of members that have undone one deletion apart. */
  "count-restored-twice": {
    file: "src/crdt/counter.ts",
    from: "value - restored.repeated",
    to: "value",
    found: found(70, /^restored twice/),
  },
  /** An undo takes an item for restored if another with its text is. */
  "log-restored-by-value": {
    file: "src/features/data/erasures/types/log.ts",
    from: "entries.flatMap(itemsOf)",
    to: "entries.flatMap(itemsOf).filter((item) => !state.live(keyRef).flatMap(itemsOf).some(({ body }) => Buffer.compare(body, item.body) === 0))",
    found: found(1, /^not restored/),
  },
  /** The undo of a document's deletion replaces the whole text. */
  "document-undo-replaces": {
    file: "src/features/data/erasures/types/document.ts",
    from: "merge(undo, edits) :",
    to: "putBack({ ...undo, replace: true }, edits) :",
    found: found(28, /^undo harmed/),
  },
  /** A bare undo of a plain key reverts an undo. */
  "undo-reverts-undo": {
    file: "src/features/data/kv/history/history.ts",
    from: "restoredStamp !== undefined &&",
    to: "false &&",
    found: found(7, /^undo re(verted|peated)/),
  },
  /** An undo of a plain key wins over a value that was written after the erasure, while the members were apart. */
  "undo-overrules": {
    file: "src/history/erasures.ts",
    from: "if (rewrite) this",
    to: "if (false) this",
    found: found(13, /^undo harmed unseen/),
  },
  /** The oldest versions leave a full history first, whatever they are. */
  "last-copies-go-first": {
    file: "src/history/history-room.ts",
    from: "refuge !== undefined &&",
    to: "false &&",
    found: found(20, /^pushed out by a busy key/),
  },
  /** Histories expire by the wall clock. */
  "history-trusts-wall-clock": {
    file: "src/history/retention-clock.ts",
    from: "return this.#reading.nowMs;",
    to: "return this.#deps.clock.wallMs();",
    found: found(2, /^expired by a wrong clock/),
  },
};
