export const logLimits = {
  /** Of one request that appends lines. */
  linesMax: 1_024,
  linesBytesMax: 1024 * 1024,
} as const;
