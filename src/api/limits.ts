const KiB = 1024;
const MiB = 1024 * KiB;

export const apiLimits = {
  requestBodyBytesMax: 8 * MiB,
  /** The largest JSON bodies have 1,000 jobs of 256 arguments and 64 inputs, or a record of 64 KiB. */
  requestBudget: { depthMax: 33_000, itemsMax: 500_000, propertiesMax: 16_384 },
  streamsMax: 256,
  /** Further streams for work that ends, such as a backup, so that subscriptions cannot lock it out. */
  streamsReserved: 64,
  controlSocketsMax: 512,
  /** Unanswered calls of one client, in all and of one kind, such as `kv`. Further ones wait in the client. */
  openCallsMax: 256,
  openCallsOfKindMax: 64,
  /** Longer than pools keep idle connections (nginx: 60 s, Go: 90 s), since a write that races with our close cannot be repeated. */
  controlKeepAliveMs: 600_000,
  controlHeadersMs: 10_000,
  /** Time for a client to read a response that ended before its request. */
  lingerMs: 2_000,
  controlStopMs: 1_000,
  /** Time for a client to close a call channel that the daemon has ended. */
  channelLingerMs: 100,
  /** Before the next attempt to open a port that another program uses. */
  listenRetryMs: 5_000,
  /** Keep-alive of idle tunnels. Shorter than in common servers (gunicorn: 2 s), so that we close first. */
  tunnelKeepAliveMs: 1_000,
  tunnelFreeMax: 8,
} as const;
