const KiB = 1024;
const MiB = 1024 * KiB;

export const stateLimits = {
  // state
  extensionsBytesMax: 4 * KiB,
  /** Marks of one entry, 12 bytes each. Those of a register must fit in the slack of `entryBytesUpperBound`. */
  marksMax: 256,
  registerMarksMax: 4,
  /** A key counts as written by a program if this node wrote so many of its last versions within that time. */
  busyKey: { ownVersionsMin: 10, versionsRead: 64, withinMs: 86_400_000 },
  /** Length of the name of a field of a record. */
  fieldNameBytesMax: 128,
  /** Size of a record's fields after a local write: an edit writes many of them again. */
  recordBytesMax: 64 * KiB,
  /** A batch that is fetched later than this was written while the node was out of touch. */
  promptArrivalMs: 2_000,
  capabilityBytesMax: 4 * KiB,
  /** Batches whose arrival a node remembers, at least; some hundred bytes each. */
  recentBatches: 4_096,
  /** Largest encoded entry: value, key, a full context and extensions, with their lengths. */
  entryBytesMax: 256 * KiB + 1 * KiB + 256 * 48 + 4 * KiB + 256,
  quarantinePerAuthorBytesMax: 4 * MiB,
  quarantinePerPeerBytesMax: 16 * MiB,
  quarantineBytesMax: 64 * MiB,
  /** Headers of this node's writer that are kept in each namespace after their entries were overwritten. */
  ownHeadersKept: 256,
  /** Forked writers of one author for which a node writes proofs. */
  forkProofsPerAuthorMax: 8,
  /** Entries with the same timestamp, and headers before and after it, that are searched for the second header of a fork. */
  forkSearchMax: 8_192,
  /** Forked writers that are remembered, so that each is searched for a proof only once. */
  forkMemoryMax: 16_384,
  /** A local batch ends before it replaces more, unless it is atomic. A transaction ends with the batch that exceeds its limit. */
  replacedBytesMax: { batch: 512 * KiB, transaction: 2 * MiB },
  /** The store is read once a day to find damage, so many bytes at a time. */
  scrubIntervalMs: 86_400_000,
  scrubBytes: 64 * KiB,
  scrubPauseMs: 250,

  // deletions
  /** A sweep removes this much of a deleted log or document in one transaction. */
  sweepSlice: { entries: 512, bytes: 1 * MiB },
  /** Old deletions wait for absent members while all deletions take less than the quota of the state, divided by this. */
  waitingDeletionsQuotaDivisor: 32,
  /** With about a thousand deletions, a store starts to index its values. */
  indexedDeletionBytes: 256 * KiB,
  /** An outdated node may have collected deletions that it never sent, and needs them until it has caught up. */
  archivedDeletions: { usually: 5_000, whileOutdated: 1_000_000 },
  /** The version vector keeps the latest spans, at 48 bytes each. A new member must get them all in one session, even on a slow link. */
  spansMax: 2_048,
  spansPerWriterMax: 512,
  /** A span ends if the clock gets this far ahead of the time for which the node has run. */
  spanGapMsMax: 300_000,
  /** A store takes a new writer after a pause of this length. Each time, the next pause has to be longer by as much. */
  longPauseMs: 86_400_000,
  /** A member that was last met this long ago is not expected to have what a rollback has undone. */
  rollbackWitnessMs: 30 * 86_400_000,
  /** A run's writer ends if the wall clock is stepped by more, or if the clock was not checked for longer. */
  runClockStepMsMax: 5_000,
  runUncheckedMsMax: 120_000,
  /** No checkpoint of a log reaches across one of this many last starts. */
  restartsKept: 128,

  // the open batch
  openBatchMs: 25,
  openBatchBytesMax: 32 * KiB,
  /** A put that follows the last reply within this time continues a run. Without one, the batch is closed. */
  putGapMs: 8,
  /** The puts of a run that go out one by one. */
  putRun: { min: 4, max: 512 },

  // early sends
  /** What a start after a crash skips at most: sequence numbers in each namespace, and time, or ticks if timestamps are ahead of that. */
  reservedBatches: 4n,
  reservedMs: 2_000,
  reservedTicks: 65_536,

  // gossip
  writeQueueBytesMax: 32 * MiB,
} as const;
