/** Limits on the files that a testnet reads, and on its verdicts. */
export const testnetLimits = {
  historyBytesMax: 256 * 1024 * 1024,
  /** One event may hold a whole set or log. */
  historyEventCharsMax: 8 * 1024 * 1024,
  historyEventCollectionsMax: 1_000_000,
  scenarioBytesMax: 16 * 1024 * 1024,
  /** What `exec` of the library returns, for each of stdout and stderr. */
  execCharsMax: 32_000_000,
  /** A daemon that takes longer cannot agree. */
  answerMsMax: 5_000,
  /** Differences in a text; JSON has all. */
  remarksShownMax: 8,
} as const;
