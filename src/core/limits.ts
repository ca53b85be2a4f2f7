/**
 * Limits of formats, and those that several folders share, named with their units. The others are in the `limits.ts` of their owners.
 * Whatever exceeds a limit that a peer can reach is refused, delayed or dropped, and counted in a metric.
 */
const KiB = 1024;
const MiB = 1024 * KiB;

export const limits = {
  // state
  keyBytesMax: 1 * KiB,
  valueBytesMax: 256 * KiB,
  /** JSON nested more deeply appears as base64 in replies. PHP reads 512 levels by default, Python about 1,000. */
  jsonDepthMax: 500,
  /** JSON that is parsed in one piece: whatever fits into a value, and the line or request around it. */
  jsonBudget: { depthMax: 132_000, itemsMax: 132_000 },
  typeBytesMax: 32,
  namespaceBytesMax: 63,
  nameBytesMax: 64,
  /** Local writes create no further namespace beyond this number. Entries of peers are never refused for it. */
  namespacesMax: 1_024,
  contextWritersMax: 256,
  batchEntriesMax: 128,
  /** All encoded entries of a batch. */
  batchBytesMax: 1 * MiB,
  /** Items that a writer appends to a log before it considers a checkpoint. */
  logCompactionItems: 256,
  /** Checkpoints that it then writes at most. */
  logCheckpointsAtOnceMax: 32,
  futureToleranceMs: 60_000,
  /** A clock that differs by more from those of the other members is wrong. */
  clockOffMs: 5_000,
  /** Size of the concurrent values, or the fields, that are read of one key. Hostile members can write as much as their quota. */
  keyBytesReadMax: 4 * MiB,
  authorKeysCached: 4_096,
  /** Default of the setting `state.gracePeriodDays`: how long deletions are kept. */
  gracePeriodMs: 30 * 86_400_000,
  /** Delay before a proof is written, so that one node usually writes it for all. */
  forkProofDelayMs: 1_000,
  /** The store is read-only while the disk has less free space. One transaction needs far less. */
  storeHeadroomBytes: 16 * MiB,
  /** Bundles in one record of a backup, which is restored in one transaction. */
  backupSliceBytes: 256 * KiB,
  /** Largest record of a backup: a single bundle, or a file of the data directory. */
  backupRecordBytesMax: 8 * MiB,

  // trust
  /** Removals that one grant overrides. */
  grantOverridesMax: 8,
  /** Statements of a removed admin or owner that stay in force. */
  removalKeepsMax: 1_024,

  // gossip
  gossipMessageBytesMax: 64 * KiB,
  /** Authors and peers whose rates are remembered. */
  authorsRemembered: 65_536,

  // penalties
  /** A peer with this many points within ten minutes is banned. A provable violation has this many at once. */
  penaltyPointsMax: 4,
  penaltyWindowMs: 600_000,
  banFirstMs: 60_000,
  banMsMax: 3_600_000,
  penalizedPeersMax: 1_024,

  // sync
  syncFrameBytesMax: 64 * KiB,
  syncBundleBytesMax: 1 * MiB + 64 * KiB,
  syncIntervalMs: 15_000,
  heardMembersMax: 256,

  // membership
  /** Interval between probes of a member. */
  probeIntervalMs: 2_000,
  probeIntervalOnBatteryMs: 10_000,
  /** Metadata of a member. */
  tagsMax: 16,
  tagNameBytesMax: 63,
  tagValueBytesMax: 128,

  // control
  importLineBytesMax: 2 * MiB,
  importLinesAtOnce: 256,
  /** An import stops after this much input without a valid line. */
  importInvalidLinesMax: 100_000,
  importInvalidBytesMax: 64 * MiB,
  listItemsMax: 10_000,
  /** Concurrent values returned for one key; all are counted. */
  multiValuesMax: 256,
  requestMsMax: 30_000,
  /** Bytes of all buffered request bodies. */
  controlBodyBytesMax: 64 * MiB,
  /** Size of one page of a listing. */
  listBytesMax: 8 * MiB,
  exportPageItems: 128,
  logRecordsKept: 2_000,

  ticketAddressesMax: 8,
  /** Peers whose addresses are kept in memory, connected or not. */
  peersKnownMax: 4_096,
  /** Messages up to this size are sent to all subscribers, larger ones to the mesh. */
  gossipFloodBytesMax: 2 * KiB,
  ticketAddressBytesMax: 256,
  ticketCharsMax: 16 * KiB,

  // transfers of blocks
  /** The burst of a rate limit, as the time it takes at that rate. */
  budgetBurstMs: 250,
} as const;
