export const adminLimits = {
  shutdownMs: 4_500,
  /** Time for work that is under way before that. Docker kills a container after 10 s. */
  shutdownDrainMs: 5_000,
  shutdownDrainMsMax: 3_600_000,
  /** Time for the checks before a restart, within the deadline of a request. */
  restartCheckMs: 25_000,
  /** Time for a network to admit a node that leaves another one for it. */
  admissionMs: 30_000,
  /** Keys that a report of a join names. */
  skippedKeysNamedMax: 10,
} as const;
