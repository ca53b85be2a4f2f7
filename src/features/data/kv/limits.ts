const KiB = 1024;

export const kvLimits = {
  lifetimeMsMax: 3_650 * 86_400_000,
  copiesMax: 10_000,
  /** A route waits this long for copies by default, so that it answers before a client gives up. */
  copiesMs: 25_000,
  /** Live entries of one type shown by `explain`; all are counted. */
  explainEntriesMax: 256,
  /** Lost writes shown by `explain`, and the versions among which it looks for them. */
  explainLostMax: 20,
  explainVersionsMax: 1_000,
  /** Elements of a set that `explain` names. */
  explainElementsMax: 5,
  /** Connected members that an undo asks for versions that it has missed, and how long it waits for each answer. */
  undoWitnessesMax: 8,
  undoAnswerMs: 2_000,
  /** A file that is not JSON lines is read into memory. */
  importFileBytesMax: 32 * KiB * KiB,
  /** Elements and properties of such a file, and its entries: more than 32 MiB of the shortest entries have. */
  importFileItemsMax: 4_000_000,
  importEntriesMax: 1_600_000,
  importRowBytesMax: 4 * KiB * KiB,
  /** The beginning of a file, which shows its format and has the header of a table. */
  importHeadLines: 50,
  importHeadChars: 1024 * KiB,
  importGroupOps: 256,
  importGroupBytes: 256 * KiB,
  importGroupsInFlight: 8,
  importErrorsReported: 20,
  importSkipsReported: 20,
} as const;
