export const hookLimits = {
  hooksMax: 64,
  /** Commands that run at the same time, of all hooks. Each hook runs one. */
  runsAtOnceMax: 8,
  /** Commands that one `question` hook runs at the same time, beside those. */
  answersAtOnceMax: 4,
  /** Events of one run. */
  batchMax: 1_000,
  timeoutMs: 60_000,
  /** Pause after a failed run, which doubles with each further one. */
  retryMs: 1_000,
  retryMsMax: 60_000,
  /** Positions that moved past keys of no interest are saved after this time. */
  saveDelayMs: 10_000,
  /** The node's health is checked so often, and a change counts once it has lasted. */
  healthCheckMs: 5_000,
  healthLastsMs: 15_000,
} as const;
