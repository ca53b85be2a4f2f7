/** Limits on the files that a testnet reads. */
export const testnetLimits = {
  historyBytesMax: 256 * 1024 * 1024,
  /** One event may hold a whole set or log. */
  historyEventCharsMax: 8 * 1024 * 1024,
  historyEventCollectionsMax: 1_000_000,
  scenarioBytesMax: 16 * 1024 * 1024,
} as const;
