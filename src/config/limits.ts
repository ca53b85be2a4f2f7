const KiB = 1024;
const MiB = 1024 * KiB;

export const configLimits = {
  /** Smallest value of the setting `state.quota`: members need some of it to be listed. */
  stateQuotaBytesMin: 1 * MiB,
  connectionsMax: 100,
  /** Shares that the replicator fetches at the same time: fewer than `fetchesPerPeerMax`, so that users do not wait for them. */
  shareFetchesAtOnceMax: 4,
  /** Timeout until a service begins its response. */
  gatewayAnswerMs: 60_000,
} as const;
