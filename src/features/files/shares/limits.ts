const KiB = 1024;
const MiB = 1024 * KiB;

export const fileLimits = {
  // membership
  /** Interval for publishing small changes of the free space. Changes by more than this fraction are published at once. */
  freeSpaceIntervalMs: 60_000,
  freeSpaceChangeMin: 0.05,
  packBytesMin: 4 * MiB,
  packBytesMax: 32 * MiB,
  /** Free disk space that files leave for the state. */
  filesHeadroomBytes: 64 * MiB,
  /** Dead blocks beyond the quota that wait for garbage collection. With a pack being rewritten it is below 64 MiB. */
  filesSlackBytes: 24 * MiB,
  /** Size of one group of written blocks, and buffers per system call. */
  packGroupBytes: 4 * MiB,
  packPiecesMax: 1_024,
  packPieceJoinedBytes: 16 * KiB,
  /** Blocks and links written to the index together. Writers wait while four times as many are queued. */
  indexGroupBlocks: 1_024,
  indexGroupLinks: 8_192,
  blockCacheBytesMax: 16 * MiB,
  cachedBlockBytesMax: 256 * KiB,
  /** Memory for the names in served directories, enough for about 100,000. */
  directoryCacheBytesMax: 16 * MiB,
  /** Chunk size of files, which determines their CIDs. */
  fileChunkBytes: 1 * MiB,
  /** Blocks of an added file that are stored together. */
  blockBatchBytes: 2 * MiB,
  blockBatchBlocks: 256,
  /** Depth of a DAG: nested folders, shards and chunk trees. */
  dagDepthMax: 512,
  walkLeavesRemembered: 65_536,
  /** Links in the blocks from the root to the current one, which a walk holds in memory. */
  walkLinksHeld: 262_144,
  /** Depth of the chunk tree of a file, and of the shards of a folder. */
  fileDepthMax: 64,
  shardDepthMax: 32,
  /** Files read or written concurrently by one `add` or `get`. */
  filesAtOnce: 8,
  extractLinksMax: 100_000,
  /** Packs and large files are flushed in steps, so that the disk works during the transfer. */
  writeBehindBytes: 8 * MiB,
  /** Blocks of a file that are read or awaited ahead, and the same while `get` writes no other file. */
  readAheadBlocks: 4,
  extractAheadBlocks: 12,
  extractFlushPaths: 512,
  /** A smaller share goes through the block store even where no copy is kept: a second transfer would cost more than a second write. */
  directGetBytesMin: 1 * MiB,
  /** Leaves that a `get` past the block store requests in one transfer, and local files that it remembers as sources. */
  downloadBatchLeaves: 16_384,
  sameFilesMax: 262_144,
  /** That `get` writes larger files past the page cache. Smaller ones are better left to the system, which writes many at once. */
  uncachedFileBytesMin: 32 * MiB,
  /** Files, folders and links written by one `get`. */
  extractEntriesMax: 4_000_000,
  pathBytesMax: 4_096,
  shareNameBytesMax: 255,
  copiesMax: 64,
  /** Approximate delay after a change until the replicator checks the shares, and the interval without changes. */
  replicatorDelayMs: 1_000,
  replicatorIntervalMs: 15_000,
  /** With daily starts, the shares are searched for lost blocks within a week. */
  stopRecordValidMs: 6 * 86_400_000,
  /** Time until a failed share is fetched again, which doubles each time. */
  replicatorBackoffMs: 5_000,
  replicatorBackoffMsMax: 300_000,
  /** Time until an update that did not fit is tried again in the same free space. Each attempt downloads that much. */
  updateRetryMs: 86_400_000,
  /** Time after storing a root in which its share may still be created, so that the root is not removed. */
  shareSettleMs: 60_000,
  /** The longest random delay before a round of handovers. */
  handoverJitterMs: 500,
  /** How long `share gc` waits for unneeded copies to be released. */
  releaseWaitMs: 15_000,
  /** How long `share unpin` waits for its copy to be dropped, and `share ls` for the search for missing blocks. */
  commandWaitMs: 5_000,
  /** One step of the garbage collection. */
  collectBlocks: 256,
  /** At least the largest block with its header: two chunks of files. */
  collectBytes: 2 * MiB + 4 * KiB,
  /** Collection starts in the background when less space than this is left before writers must wait. */
  collectAheadBytes: 16 * MiB,

  // control
  /** Time for the first chunk of a byte stream, after which the headers are sent anyway: clients wait 30 s for them. */
  firstChunkMs: 20_000,
  /** What a streaming read fetches in one transfer. */
  readAheadBytes: { first: 1 * MiB, max: 32 * MiB },
  /** The timeout of a probe. */
  probeMs: 300_000,
  /** Members that are probed at the same time, and what each sends: the mean rate, and the burst as its time at that rate. */
  probesAtOnceMax: 8,
  probeBytesPerSecond: 64 * KiB,
  probeBurstMs: 600_000,
  /** Time until a member that did not answer is probed again, and tries until its unverified copies do not count. */
  probeRetryMs: 60_000,
  probeTriesMax: 3,
  /** How long a verified copy counts, and how long a missing one does not count. */
  copyVerifiedMs: 7 * 86_400_000,
  copyMissingMs: 600_000,
  copyResultsMax: 65_536,
  /** Proofs for dropping a copy that run at once, and a holder's time to read its own, in addition to `transferMs`. */
  proofsAtOnceMax: 4,
  proofMs: 6 * 3_600_000,
  /** How long a holder waits for its read before it answers, the pause until the next question, and the requests remembered. */
  readAnswerMs: 5_000,
  readPollMs: 1_000,
  readRequestsMax: 1_024,
  /** Blocks of an earlier version that are remembered, so that the check of its successor can skip them. */
  commonBlocksMax: 262_144,
  /** Interval between scans for copies to verify of all shares, unless some are waiting for it. */
  copyChecksIntervalMs: 60_000,
  /** Time for the members ranked first to fetch a missing copy, plus its size at this rate, until the next one does it too. */
  copyFetchMs: 600_000,
  copyFetchBytesPerSecond: 1 * MiB,
  /** A copy that a member should be fetching is reported as missing after this time, plus its size at that rate. */
  copyInFlightMs: 30_000,
  /** Versions of a share that a node remembers for its user. */
  knownVersionsMax: 32,
} as const;

/** The time that a member is given to fetch this much. */
export const transferMs = (bytes: number): number =>
  (bytes * 1_000) / fileLimits.copyFetchBytesPerSecond;

/** Shares, pins and jobs can each fill the quota, and only `usage` knows which of them does. */
export const quotaAdvice =
  "see what to remove with: coterie usage; or raise the quota with: coterie config set files.quota SIZE; then run: coterie config reload";
