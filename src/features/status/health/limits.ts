export const healthLimits = {
  /** With less free space for the data directory, `doctor` fails and `status` warns. */
  freeBytesMin: 64 * 1024 * 1024,
  /** How long `status --all` waits for all answers, and how many members it asks at once. */
  askMs: 5_000,
  askMsMax: 20_000,
  askedAtOnceMax: 32,
  /** Of the reports for one member; further ones are delayed. */
  reportRate: { burst: 20, perSecond: 4 },
  reportedProblemsMax: 16,
  reportedCharsMax: 500,
  /** How many WebSocket addresses `doctor` probes, all at once, and how long it waits. */
  webProbesMax: 32,
  webProbeMs: 10_000,
} as const;
