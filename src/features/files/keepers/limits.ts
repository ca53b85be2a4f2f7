const KiB = 1024;
const MiB = 1024 * KiB;

/** The simulator scales the sizes down, so that short files fill packs and quotas. */
export const keeperSizes = {
  /** A pack or a segment is uploaded once it has about this size. */
  packBytes: 1 * MiB,
  segmentBytes: 512 * KiB,
  /** Records up to this size stay in the commit itself. */
  inlineBytes: 32 * KiB,
  /** Objects and commits are padded to a multiple of this. */
  paddingBytes: 4 * KiB,
  /** Reads are rounded to pages, so that they do not reveal where blocks begin. */
  pageBytes: 32 * KiB,
  /** The most blocks and bundles in one ordinary commit. */
  commitBlockBytes: 64 * MiB,
  commitBundleBytes: 1 * MiB,
  /** Blocks that are read from a folder together. */
  readBytes: 4 * MiB,
  /** Larger files wait for all smaller ones. */
  smallFileBytes: 8 * MiB,
  /** A checkpoint must free at least this much, or a quarter of it if the keeper is full. */
  garbageBytesMin: 1 * MiB,
  /** The most of the quota that is left for deletions. A small quota leaves a tenth. */
  slackBytesMax: 64 * MiB,
};

export type KeeperSizes = Readonly<typeof keeperSizes>;

export const keeperLimits = {
  /** Members with access to a kept namespace. Each commit has a key for every one. */
  readersMax: 64,
  /** A checkpoint lists all objects, so this allows about 2 TiB in one copy. */
  messageBytesMax: 64 * MiB,
  /** The limit for members that may not write to any copy here. */
  smallMessageBytesMax: 16 * KiB,
  /** Commits in one response, unless the first is larger. */
  commitPageBytes: 1 * MiB,
  damagedListedMax: 10_000,
  /** Objects that one upload or download moves at a time, and the calls to one member that all of them make. */
  transfersAtOnce: 4,
  callsPerPeerMax: 8,
  /** A call fails if no byte has moved for this long. */
  stalledMs: 120_000,
  /** A commit takes no more blocks after this time, so that little is lost when a laptop closes. */
  commitMs: 5_000,
  /** Changes within this time share a round. */
  afterChangeMs: 250,
  /** The time that a connected author has to append its own entries. */
  authorFirstMs: 30_000,
  /** The first pause after a round that failed or held entries back. It doubles. */
  retryMs: 2_000,
  retryMsMax: 60_000,
  /** The longest pause after a round that found yet another loss. */
  repairMsMax: 600_000,
  /** The pause between two counts of the garbage: per entry, and its bounds. */
  countMsPerEntry: 40,
  countMsMin: 5_000,
  countMsMax: 3_600_000,
  /** How long a folder's earlier versions stay by default, and how long their keys stay in memory after a listing. */
  historyMs: 30 * 86_400_000,
  openHistoryMs: 600_000,
  /** The pause between two counts of an unchanged copy that has history. */
  expiryCountMs: 86_400_000,
  /** A deletion that follows a held file within this time may be the other half of a move. */
  moveMs: 600_000,
  moveMsIfFull: 3_000,
  /** How often a keeper reads all that it stores. */
  scrubMs: 30 * 86_400_000,
  /** Free disk space that sealed copies leave for the keeper's own state. */
  headroomBytes: 128 * MiB,
} as const;
