export const adminLimits = {
  shutdownMs: 4_500,
  /** Time for work that is under way before that. Docker kills a container after 10 s. */
  shutdownDrainMs: 5_000,
  shutdownDrainMsMax: 3_600_000,
} as const;
