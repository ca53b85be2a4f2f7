const KiB = 1024;
const MiB = 1024 * KiB;

export const transferLimits = {
  /** The largest block that IPFS software transfers. */
  blockBytesMax: 2 * MiB,
  /** Links of one block. A file has up to 1,024 chunks per block, an unsharded folder some thousands of names. */
  blockLinksMax: 16_384,
  /** Interval between reports of progress. */
  filesProgressMs: 250,
  /** Content of a CID with an identity hash. */
  identityBytesMax: 128,
  cidBytesMax: 128 + 16,
  /**
   * Inner blocks of one DAG (a file of 1 TiB has 1,025, a million small files about 12,000), those loaded at once, and links
   * that wait to be followed.
   */
  dagNodesMax: 262_144,
  dagNodesAtOnceMax: 32,
  dagFrontierMax: 262_144,
  /** Requested from one provider and not received yet. */
  blockWindowBytes: 8 * MiB,
  blockWindowMax: 512,
  blockWindowFirst: 4,
  /** Verified blocks that wait for the disk, and the size of one write. */
  blockIntakeBytesMax: 8 * MiB,
  blockIntakeBatchBytes: 4 * MiB,
  /** Reusable buffers of one transfer, of at most `blockBytesMax` each. */
  blockBuffersSpareMax: 16,
  /** Blocks of one provider that are verified in parallel. */
  blockChecksMax: 4,
  /** Smaller contents are hashed on the main thread, since a transfer to the worker would take as long. */
  hashInThreadBytesMin: 256 * KiB,
  /** Downloads are hashed on the main thread with at most these cores and at least this speed. */
  hashInlineCoresMax: 2,
  hashInlineBytesPerSecondMin: 800 * MiB,
  hashHeapMiBMax: 32,
  hashYoungMiBMax: 1,
  hashMsMax: 30_000,
  hashesWaitingMax: 1_024,
  /** Timeout of a provider that sends nothing. */
  blockAnswerMs: 10_000,
  /** Time until a block is also requested from an idle second provider. */
  blockStealMs: 1_000,
  /** Time for which a fetch relies on the recorded holders before it searches the DHT too. */
  holdersFirstMs: 3_000,
  /** A share up to this size uses the libp2p connection. More would delay pings on a slow link. */
  tinyShareBytesMax: 8 * KiB,
  fetchSourcesMax: 8,
  /** Fetches from one provider at the same time. It leaves one of `blockChannelsPerPeerMax` for a probe. */
  fetchesPerPeerMax: 5,
  /** Random paths to leaves of a DAG that a probe follows, and the inner blocks on them. */
  probePaths: 3,
  probeNodesMax: 64,
  /** Failed attempts in a row with one provider, and the first pause between them, which doubles. */
  fetchTriesMax: 3,
  fetchRetryMs: 500,
  /** Limits of a provider: channels per peer and in all, requested blocks per frame and waiting, and read-ahead. */
  blockChannelsPerPeerMax: 6,
  blockChannelsMax: 32,
  blockWantsPerFrameMax: 256,
  blockWantsQueuedMax: 1_024,
  blockGroupBytes: 2 * MiB,
  blockGroupMax: 64,
  /** Requests of one peer for blocks that are not here: burst, then per second. Later ones wait. */
  absentWantsBurst: 4_096,
  absentWantsPerSecond: 2_048,
  /** An idle channel is closed after this time. */
  blockIdleMs: 60_000,
} as const;
