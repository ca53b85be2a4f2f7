const KiB = 1024;
const MiB = 1024 * KiB;

export const gossipLimits = {
  /** Batches up to this size are sent in the message; larger ones are announced and requested. */
  gossipInlineBytesMax: 1 * KiB,
  /** Accepted gossip that waits for its transaction. Reconciliation delivers the rest. */
  receivedGossipBytesMax: 16 * MiB,
  /** What a decoded bundle, and each of its entries, adds to the bytes that it came in. */
  decodedBundleBytes: 2 * KiB,
  decodedEntryBytes: 256,
  /** Gossip that is applied in one transaction: about 15 ms of work. */
  gossipEntriesPerTransaction: 1_024,
  gossipBytesPerTransaction: 1 * MiB,
  /** Delivered batches that are remembered until gossip brings them too. */
  deliveredMax: 256,
  /** Older gossip is forwarded only if it has entries that are new here. */
  freshMs: 60_000,
  /** Announced bodies that are kept for peers to request. */
  messageCacheBytesMax: 8 * MiB,
  messageCacheMax: 1_024,
  messageCacheMs: 30_000,
  /** Announced bodies that are requested or waiting, in total and per peer that announced them first. */
  bodyRequestsMax: 512,
  bodyRequestsBytesMax: 16 * MiB,
  bodyRequestsPerPeerMax: 256,
  bodyRequestsPerPeerBytesMax: 8 * MiB,
  bodyRequestsActivePerPeerMax: 8,
  bodyRequestsActiveMax: 32,
  /** Time until the next source is tried, plus some round trips and the transfer time on a slow link. */
  bodyResponseMs: 1_000,
  /** Time until a request fails, plus the transfer time. */
  bodyRequestMsMax: 5_000,
  /** Time for which no bodies are requested from a peer that did not answer. */
  bodyRequestBackoffMs: 30_000,
  bodyRequestIdleMs: 30_000,
  /** Gossip of one author and from one peer, in tokens: a batch costs 1, and a full one 2. */
  authorGossipBurst: 4_096,
  authorGossipPerSecond: 1_000,
  peerGossipBurst: 16_384,
  peerGossipPerSecond: 4_000,
  gossipChargedMax: 8_192,
  /** What an announcement costs the peer if nobody sends the body. */
  unsentBodyTokens: 128,
} as const;
