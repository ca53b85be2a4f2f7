export const scheduleLimits = {
  schedulesMax: 64,
  /** Commands that run at the same time, of all schedules. Each schedule runs one. */
  runsAtOnceMax: 8,
  /** Ten years, as for all times of the command line. */
  everyMsMax: 315_360_000_000,
  timeoutMs: 3_600_000,
  /** A tick that is taken later than this was missed. */
  lateMs: 60_000,
  /** Missed ticks that are made up for. */
  catchUpMax: 100,
  /** The wall clock is read again after this time: it may have been set, or the machine has slept. */
  checkMs: 30_000,
  /** After a tick that could not be taken, such as without a majority. */
  retryMs: 15_000,
  /** Ranges of ticks that are remembered. */
  claimsMax: 32,
  /** While other machines claim ticks of the same schedule. */
  claimTriesMax: 8,
  /** Ticks of each schedule that stay in the replicated state. */
  ticksShownMax: 10,
} as const;
