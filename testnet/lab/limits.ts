/** Limits on the files that a testnet reads, and on its verdicts. */
export const testnetLimits = {
  historyBytesMax: 256 * 1024 * 1024,
  /** One event may hold a whole set or log. */
  historyEventCharsMax: 8 * 1024 * 1024,
  historyEventCollectionsMax: 1_000_000,
  /** A folder of reports keeps this many earlier failures, and as many other runs. */
  oldRunsMax: 20,
  oldRunsBytesMax: 1024 * 1024 * 1024,
  /** The journal keeps this much of each message. */
  journalTextCharsMax: 1_000,
  diagramMessagesMax: 2_000,
  scenarioBytesMax: 16 * 1024 * 1024,
  /** What `exec` of the library returns, for each of stdout and stderr. */
  execCharsMax: 32_000_000,
  /** `exec` on several nodes holds back this much of an unfinished line. */
  labelledLineCharsMax: 64 * 1024 * 1024,
  /** A daemon that takes longer cannot agree. */
  answerMsMax: 5_000,
  /** Differences in a text; JSON has all. */
  remarksShownMax: 8,
  /** The evidence for a verdict names this many keys or files of each namespace or folder, and this many of their values. */
  evidenceKeysMax: 8,
  evidenceGroupsMax: 6,
  evidenceValueCharsMax: 80,
  /** The rest of a longer set or log, and a larger file, are compared by their hash. */
  evidenceReadBytesMax: 1024 * 1024,
  evidenceMsMax: 15_000,
} as const;
