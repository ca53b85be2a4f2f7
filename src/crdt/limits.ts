const KiB = 1024;

export const crdtLimits = {
  /** Size of a log checkpoint, so that it fits in one message. */
  logCheckpointBytesMax: 48 * KiB,
  /** Items of a log checkpoint. Each is removed from the store in the same transaction. */
  logCheckpointItemsMin: 16,
  logCheckpointItemsMax: 256,
  /** Length of the name of a field of a record. */
  fieldNameBytesMax: 128,
  /** Fields of a record after a local write, also removed ones, and their size: an edit writes many of them again. */
  recordFieldsMax: 256,
  recordBytesMax: 64 * KiB,
  /** Fields that are read. There can be more than one node may write if several add some at the same time. */
  recordFieldsReadMax: 1_024,
  /** Unknown types per class that `explain` and `trace` read. */
  otherTypesMax: 256,
  /** Work for comparing two versions of a document, which never runs on the daemon's event loop. */
  diffStepsMax: 40_000_000,
  /** The same for keeping a page's cursor in place, after every change by others. */
  cursorStepsMax: 2_000_000,
  /** With more differences, two lists of lines or words count as entirely different. */
  diffEditsMax: 1_000,
} as const;
