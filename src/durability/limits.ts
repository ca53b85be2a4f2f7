const KiB = 1024;
const MiB = 1024 * KiB;

export const durabilityLimits = {
  /** A question has about this size, so that a slow link carries it in a second or two. */
  questionBytes: 32 * KiB,
  /** Of the batches that go with a question. */
  deliveryBytesMax: 32 * KiB,
  /** Of a reason or a path that a member sends. */
  textBytesMax: 4 * KiB,
  examplesMax: 3,

  /** Ranges in one question, the parts of a range that differs, and the size at which its entries are listed instead. */
  rangesMax: 32,
  rangeParts: 16,
  listedEntriesMax: 32,
  /** An audit stops counting once it has found this many missing items. */
  missingItemsMax: 512,
  /** Overwritten entries that a snapshot keeps. Beyond that it moves to the present, which covers them. */
  overwrittenBytesMax: 16 * MiB,
  /** How far back changes are counted. */
  countedBatchesMax: 256,
  countedBytesMax: 2 * MiB,

  /** Audits that one `sync` or farewell runs at once. */
  turnsMax: 32,
  turnsPerPeerMax: 3,
  /** Audits of one member that `status` and the background have under way. */
  auditsPerPeerMax: 32,
  /** Members whose last audits are remembered. */
  rememberedMax: 1_024,
  /** Of an audit that nobody waits for. */
  auditMsMax: 120_000,
  /** How long `status` waits for audits. */
  refreshMs: 300,
  /** How long a gap that an audit found counts as known. The member may have caught up since. */
  findingMs: 10_000,
  /** A verdict waits this long at most for a slow disk to show what has just changed. */
  catchUpMsMax: 1_000,
  /** How long a farewell waits for scans and audits. */
  checkMs: 10_000,
  /** A `sync` without a timeout gives up after this long without progress. */
  stalledMs: 30_000,
  /** A `sync` that only a person can help ends after this long, unless something changes. */
  blockedMs: 1_000,
  /** Audits in the background end once this many members have everything. */
  backgroundCopies: 3,
  /** Holders of a data set that are dialled for a receipt, if no neighbour gives one. */
  dialledHoldersMax: 3,
  /** How long a failed request counts against a member that is not connected. */
  failureMs: 60_000,
  /** How long a farewell waits for a neighbour's confirmation before it dials other holders. */
  neighboursFirstMs: 500,
  /** Members that `sync` asks besides those that it needs. */
  spareMembersMax: 7,
  /** Snapshots of a data set that are kept for one member's `sync`, and for how long after its last request. */
  snapshotsPerPeerMax: 4,
  snapshotIdleMs: 60_000,
} as const;
