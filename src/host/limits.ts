export const hostLimits = {
  logFollowerRecordsMax: 1_000,
  logTextCharsMax: 4_096,
  metricNamesMax: 1_000,
  bootstrapAddressesMax: 64,
} as const;
