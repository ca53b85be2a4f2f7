const KiB = 1024;

export const serviceLimits = {
  serviceNameBytesMax: 63,
  servicesPerNodeMax: 256,
  forwardsMax: 256,
  servedSharesMax: 256,
  allowRulesMax: 256,
  serviceWeightMax: 1_000,
  /** Providers of one service that this node considers; those whose peer ids follow its own. */
  serviceProvidersMax: 1_024,
  /** Open tunnels of one member to one service. It is below `bulkChannelsPerPeerMax`, so that others can be reached. */
  tunnelsPerServiceMax: 128,
  /** Bytes that wait for a slow reader of a tunnel from this node to itself. */
  tunnelReadAheadBytesMax: 256 * KiB,
  /** A client is no longer read once it has sent this much before the provider's answer. */
  tunnelEarlyBytes: 64 * KiB,
  /** Timeout and size of the first frame of a tunnel. */
  tunnelHeadMs: 10_000,
  tunnelHeadBytesMax: 512,
  /** Timeout of one provider, plus round trips, after which the next is tried, and of all together. */
  tunnelAttemptMs: 1_200,
  tunnelOpenMs: 15_000,
  /** Timeout of a provider for its target; below `tunnelAttemptMs`, so that the error arrives in time. */
  targetConnectMs: 900,
  /** Time to pass on the response of a web server that has reset its connection. */
  earlyResponseMs: 500,
  /** An idle tunnel is closed after this time. */
  tunnelIdleMs: 7_200_000,
  /** Interval between access checks of open tunnels; changes of the rules are checked immediately. */
  tunnelAccessCheckMs: 500,
  /** Default time for open tunnels to finish after `rm`. */
  drainMs: 500,
  /** Below `requestMsMax`, since the API request waits for it. */
  drainMsMax: 25_000,
  /** Time for open tunnels to finish when the daemon stops. */
  drainStopMs: 1_000,
  healthIntervalMs: 1_000,
  healthAnswerMs: 1_000,
  /** After its verdict, a check waits at least this long for the program to close the connection. */
  healthCloseMs: 10_000,
  healthAnswerMsMax: 60_000,
  /** How long `expose` waits for the first check. */
  healthFirstMs: 5_000,
  /** How long a provider may take to say whether it would accept a tunnel, and with `service status --check`. */
  inquiryMs: 2_000,
  checkMs: 10_000,
  /** Interval between such inquiries for forwards. */
  inquiryIntervalMs: 10_000,
  /** Earlier providers that one in a pool names in its record. */
  poolJoinsMax: 16,
  /** Checks in a row that change the health of a service. */
  healthFall: 2,
  healthRise: 2,
  /** Failures in a row after which a provider is ejected, and the first and longest time for it. */
  ejectAfterFailures: 3,
  ejectFirstMs: 5_000,
  ejectMsMax: 60_000,
  /** Time until a new provider gets its full share of requests. */
  slowStartMs: 10_000,
  /** Connections to one forward. */
  forwardConnectionsMax: 1_024,
  /** Interval between checks that this machine is still on a LAN that it lets in, and how old a check may be to admit a client. */
  lanCheckMs: 3_000,
  lanFreshMs: 500,
  /** After a longer pause between two checks, as in its sleep, the machine may be on another LAN. */
  lanUnseenMsMax: 20_000,
  /** Looks for the hardware address of a LAN's router, and the pause between them. */
  lanRouterTries: 10,
  lanRouterRetryMs: 150,
  gatewayConnectionsMax: 512,
  gatewayRequestsPerServiceMax: 512,
  gatewayHeaderBytesMax: 16 * KiB,
  gatewayHeadersMax: 128,
  gatewayHeadersMs: 10_000,
  gatewayKeepAliveMs: 5_000,
  /** Timeout of a request or response without data. */
  gatewayIdleMs: 600_000,
} as const;
