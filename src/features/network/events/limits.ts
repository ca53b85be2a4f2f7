export const eventLimits = {
  dataBytesMax: 32 * 1024,
  topicBytesMax: 128,
  /** Events that are older, or further in the future, are ignored. */
  ageMsMax: 60_000,
  /** Events queued for a slow subscriber, which is enough for one author's burst. Later ones are dropped, and it is told. */
  queueMax: 4_000,
  queueBytesMax: 32 * 1024 * 1024,
  /** Events that a node publishes: burst, then per second. */
  publishBurst: 2_000,
  publishPerSecond: 100,
  /** What others accept from one author. The burst is larger, since events may arrive late and together. */
  authorBurst: 4_000,
  authorPerSecond: 100,
  /** The same for all events that one peer relays. It is checked before the signature is. */
  peerBurst: 8_000,
  peerPerSecond: 1_000,
} as const;
