const KiB = 1024;

export const crdtLimits = {
  /** Size of a log checkpoint, so that it fits in one message. */
  logCheckpointBytesMax: 48 * KiB,
  /** Items of a log checkpoint. Each is removed from the store in the same transaction. */
  logCheckpointItemsMin: 16,
  logCheckpointItemsMax: 256,
  /** Items of a checkpoint that an undo writes. It removes nothing, but a reader decodes them all at once. */
  logRestoredItemsMax: 1_024,
  /** Fields of a record after a local write, also removed ones. */
  recordFieldsMax: 256,
  /** Fields that are read. There can be more than one node may write if several add some at the same time. */
  recordFieldsReadMax: 1_024,
  /** Unknown types per class that `explain` and `trace` read. */
  otherTypesMax: 256,
  /** How many differences the comparison of two texts looks ahead. It looks less far in long texts, to stay within the steps. */
  diffReachMin: 16,
  diffReachMax: 256,
  diffStepsMax: 64_000_000,
  /** Work for a second look at the surroundings of large differences. */
  diffCellsMax: 8_000_000,
} as const;
