const KiB = 1024;
const MiB = 1024 * KiB;

export const netLimits = {
  // trust
  gateFrameBytesMax: 64 * KiB + 4 * KiB,
  gateLingerMs: 300,
  /** A member that is refused after identify dials again at once. It backs off only while its handshakes fail, as they do for this long. */
  tooOldPauseMs: 10_000,

  // gossip
  bodyRequestStreamsMax: 4,

  // membership
  probeStreamsMax: 2,

  // neighbours
  /** Live members, this node included, up to which all connect to all. */
  meshMembersMax: 11,
  randomLinksMin: 2,
  randomLinksMax: 3,
  /** The links that a node wants with `network.sparse`: its two neighbours in the ring. */
  sparseLinks: 2,
  randomDialsAtOnceMax: 8,
  /** With more surplus links, or above this share of `connectionsMax`, a node refers peers to others. */
  surplusLinksMax: 3,
  connectionsRoomyShare: 0.8,
  absentSuccessorsMax: 2,
  /** Mean interval between dials to a random absent member. */
  exploreMs: 30_000,
  /** How long a link is spared after it opened, and after a feature used it. */
  linkSettleMs: 4_000,
  linkUsedMs: 30_000,
  /** Timeout of a request to part, and the longest pause after a refusal. */
  partMs: 5_000,
  partRetryMsMax: 300_000,
  /** Time for a newcomer to fetch the roster from a full node and find others. */
  newcomerStayMs: 30_000,
  /** Peers that discovery connects to by default, and in a large group. */
  discoveredPeersMax: 20,
  firstPeersWanted: 3,

  // paths
  /** A path is not closed as surplus while it or its replacement is younger than this. */
  pathSettleMs: 2_000,
  /** Time without any arrival after which a silent path is dropped, and the same if it carries tunnels. */
  silentPathMs: 17_000,
  silentTunnelMs: 30_000,
  /** The shortest time for which a silent path without a replacement is kept. */
  silentMsMin: 4_000,
  /** How long a new stream waits for a silent path to answer or be replaced. */
  silentWaitMs: 2_000,
  /** Time for direct addresses before relays or hole punching are tried. */
  directHeadStartMs: 300,
  /** Time for the first answer in a handshake, before the next path is tried beside it. */
  handshakeTurnMs: 2_000,
  /** Neighbours that one attempt asks to relay. That is all of them in a full mesh. */
  relaysTriedMax: 10,
  /** Pauses between searches for a better path: the first, the longest for ten minutes, and later. */
  searchPauseFirstMs: 1_000,
  searchPauseSoonMs: 10_000,
  searchAttemptsSoon: 60,
  searchPauseLateMs: 60_000,
  /** After this many searches, only one in this many tries hole punching. */
  punchAttemptsInARow: 10,
  /** A live member is reported once attempts have failed for this long. A dead one has failed by then. */
  unreachableMs: 10_000,
  /** How long a member counts as needed after a feature dialled it. */
  neededMs: 60_000,
  /** How often commands may skip the back-offs of one member. */
  userRetriesPerPeer: { burst: 3, perSecond: 1 / 10 },
  /** How often commands that name no member may retry the absent ones, and how many of those. */
  userRetryRounds: { burst: 3, perSecond: 1 / 30 },
  userRetryPeersMax: 16,

  // searches for a member's addresses
  searchesPerPeer: { burst: 6, perSecond: 1 / 10 },
  searchAnswerMs: 2_000,
  searchNeighboursMax: 8,
  /** Members dialled only to ask them: in one search, and in all. */
  searchHopsMax: 4,
  /** In one search with `network.sparse`, where a hop may pass only one member of the ring. */
  sparseSearchHopsMax: 16,
  searchHops: { burst: 16, perSecond: 1 / 2 },
  /** The peer that was asked for, and Kademlia's twenty. */
  dhtAnswerPeersMax: 21,

  /** Share of `connectionsMax` for connections that this node opens. Newcomers may borrow half. */
  connectionsReservedShare: 0.1,
  connectionsPerPeerMax: 8,
  /** Each step of a new connection ends after this many seconds without an arrival, or at the latest after `handshakeMsMax`. */
  handshakeSilentTicksMax: 7,
  handshakeMsMax: 45_000,
  /** In a full pool, a handshake of this age can be evicted. */
  handshakeStaleMs: 3_000,
  pendingUpgradesMax: 100,
  /** Time in which a dial tries addresses, and the timeout of a request on a new stream. */
  dialMs: 10_000,
  reconnectBackoffSoonMs: 2_000,
  reconnectSoonForMs: 600_000,
  reconnectBackoffLateMs: 300_000,
  addressBookPeersMax: 1_000,
  addressesPerPeerMax: 8,
  /** New connections from one IP in one second; a testnet of 50 nodes may share one. */
  inboundPerHostPerSecondMax: 100,
  /** Timeout of one address in a dial, until TCP is connected. */
  dialConnectMs: 3_000,
  /** Timeouts of a DNS lookup, without an earlier answer and with one. glibc asks the second name server after 5 s. */
  lookupMs: 6_000,
  lookupAgainMs: 500,
  dialsAtOnceMax: 32,
  dialsQueuedMax: 500,
  /** Addresses in a dial that tries one after the other. */
  dialAddressesMax: 4,
  reconnectBackoffFirstMs: 200,
  /** Replaces the late back-off while no peer is connected, or few are missing. */
  reconnectBackoffAloneMs: 15_000,
  /** Lost peers and peers of the address book, and the rendezvous ports of their IPs. */
  reconnectTargetsMax: 4_000,
  reconnectsBurstMax: 64,
  reconnectsPerSecondMax: 20,
  /** Dials to addresses that only other peers claimed: burst, then per second. */
  unprovenDialsBurstMax: 400,
  unprovenDialsPerSecondMax: 5,
  mdnsDialsBurstMax: 32,
  mdnsDialsPerSecondMax: 1,
  mdnsQueryIntervalMs: 20_000,
  /** Replaces the interval if the query at the start was left out. */
  mdnsFirstQueryMs: 2_000,
  /** A node of a large group hears as many answers as in a group of this size. */
  mdnsQueriersMax: 4,
  mdnsAnswersBurstMax: 32,
  mdnsAnswersPerSecondMax: 2,
  addressBookFileBytesMax: 4 * MiB,
  /** Members through which a node that cannot be reached is dialled. */
  relaysWanted: 2,
  /** Between questions whether a relay still is one, and whether this node can still be reached. */
  relayCheckMs: 30_000,
  dialBackValidMs: 1_800_000,
  /** The same after a no: first, and at most. */
  reachRetryMs: 1_000,
  reachRetryMsMax: 300_000,
  /** Ports that a member may ask to be dialled at, and how often: burst, then per second. */
  dialBackPortsMax: 4,
  dialBacksBurst: 16,
  dialBacksPerSecond: 1 / 60,
  /** Time for TCP, in addition to round trips. The node that asks waits for it. */
  dialBackMs: 1_500,
  /** Time for the dials from both ends in hole punching. */
  punchConnectMs: 2_500,
  /** How long an observed port is used. Routers forget it after 10 s or more. */
  punchPortMs: 5_000,
  /** How often a member may ask for it: burst, then per second. */
  punchesBurst: 16,
  punchesPerSecond: 1 / 10,
  /** Connections that this node relays, in all and for the member that opened them. */
  relayedConnectionsMax: 128,
  relayedConnectionsPerPeerMax: 32,
  /** What this node relays on a metered connection, for all members together, and for each one that sends. */
  relayedBytesPerSecond: 16 * MiB,
  relayedBytesPerPeerPerSecond: 2 * MiB,
  /** Buffer of a link with an injected fault, per direction. The sender waits while it is full. */
  linkBufferBytesMax: 256 * KiB,
  /** Bytes that travel on a link with latency, beside that buffer: the largest window of TCP. */
  linkInFlightBytesMax: 32 * MiB,
  /** Silence before a ping, and the longest time between two, which also measure the latency. */
  pingIntervalMs: 12_000,
  pingIntervalMsMax: 60_000,
  /** Pauses before the pings that correct the first latency of a connection. */
  remeasurePausesMs: [500, 1_500, 4_000],
  pingTimeoutMs: 5_000,
  /** Time for a ping before its connection counts as silent. Two round trips come on top. */
  checkTimeoutMs: 1_000,
  /** The same after this machine slept or changed networks, when most connections are dead. */
  movedTimeoutMs: 250,
  /** Pings of one connection, and streams opened by the peer: burst, then per second. Beyond, the connection is closed. */
  pingsBurst: 64,
  pingsPerSecond: 8,
  streamsOpenedBurst: 256,
  streamsOpenedPerSecond: 4_096,
  streamsInboundMax: 256,
  streamWindowBytesMax: 1 * MiB,
  /** The receive window of a channel or relayed connection, and the growth of all of them. */
  bulkWindowBytesMax: 8 * MiB,
  windowBudgetBytes: 64 * MiB,
  /** Tunnels to one peer wait beyond this rate, which stays below the peer's limit on streams. */
  tunnelsOpened: { burst: 192, perSecond: 3_800 },
  dhtStreamsInboundMax: 16,
  /** Time for the frames of libraries' protocols in one turn of the event loop. */
  libraryTurnMs: 10,
  /** Unread bytes of a stream before its sender must wait. */
  libraryReadAheadBytesMax: 64 * KiB,
  /** Streams and frames of one peer. Over its budget it waits, and is disconnected if that would take `libraryDebtMsMax`. */
  dhtFramesBurst: 512,
  dhtFramesPerSecond: 128,
  gossipFramesBurst: 16_384,
  gossipFramesPerSecond: 4_000,
  identifyFramesBurst: 64,
  identifyFramesPerSecond: 8,
  libraryDebtMsMax: 5_000,
  /** This many bytes cost as much as one frame more. */
  libraryFrameBytes: 4 * KiB,
  netStopMs: 1_800,
  /** A message with its topic, plus control fields and the subscriptions of a new stream. */
  gossipRpcBytesMax: 64 * KiB + 64 * KiB,
  /** Messages in one frame of gossip, and subscriptions and control entries of each kind. Honest nodes send few. */
  gossipRpcEntriesMax: 16,
  gossipSeenMs: 120_000,
  /** Unsent bytes of a slow peer before its gossip stream is closed. */
  gossipQueueBytesMax: 8 * MiB,
  /** Open sync streams per connection and direction. Sessions can overlap while one ends. */
  syncStreamsMax: 8,
  /** The same, of all private namespaces together. */
  scopeStreamsMax: 24,
  /** Received bytes that wait for a slow reader before the stream is paused. */
  syncReadAheadBytesMax: 256 * KiB,

  // WebSockets
  webMessageBytesMax: 256 * KiB,
  /** Sockets that have not passed the gate. It is below `pendingUpgradesMax`, which TCP shares. */
  webPendingMax: 64,
  /** Time from accepting a socket to the end of its HTTP request. */
  webRequestMs: 5_000,
  /** Time for one IP of a name before the next is tried. Node's default fails on slow links. */
  webConnectPerIpMs: 1_000,
  /** Time for the route through a proxy before the direct one is tried beside it. */
  proxyHeadStartMs: 3_000,
  /** The pause after a proxy has refused a password. Most offices count failed logins for this long, or less. */
  proxyRefusedMs: 1_800_000,
  /** How long a dial waits for the system's certificates, and the limits of reading them. */
  certificatesWaitMs: 2_000,
  certificatesReadMs: 120_000,
  certificatesBytesMax: 64 * MiB,

  // bulk transport
  /** Timeouts of the response to a request, of the request itself, and of the TLS connection, which adds round trips. */
  bulkHandshakeMs: 5_000,
  bulkRequestMs: 3_000,
  bulkDirectMs: 3_000,
  /** Time for TCP, in addition to round trips. Firewalls often drop the bulk port, and the transfer waits meanwhile. */
  bulkConnectMs: 500,
  /** From issuing a pre-shared key to the end of the TLS handshake that uses it. */
  bulkKeyMs: 10_000,
  bulkKeysPerPeerMax: 32,
  bulkKeysMax: 256,
  /** Sockets whose TLS handshake is not finished, and the time for it. */
  bulkPendingMax: 128,
  bulkPendingMs: 3_000,
  /** Open channels of one purpose in one direction, with one peer and in all. */
  bulkChannelsPerPeerMax: 160,
  bulkChannelsMax: 512,
  /** libp2p streams per connection and direction: unfinished handshakes, and channels without a TLS socket, as tunnels are. */
  bulkStreamsMax: 192,
  /** Received bytes that wait for a slow reader before the socket or stream is paused. */
  bulkReadAheadBytesMax: 256 * KiB,
  /** After a failed TLS connection: time until the next one with this peer. */
  bulkDirectRestMs: 60_000,
  bulkPurposeBytesMax: 64,
  /** IPs in a request. */
  bulkHostsMax: 4,

  // providers in the DHT
  providedMax: 10_000,
  /** Members that get each record. */
  providerRecordCopies: 4,
  /** Records that a node keeps: its own, and its share of the copies if every member provides `providedMax` roots. */
  dhtRecordsMax: 50_000,
  /** A record whose key and value are larger counts as several. */
  dhtRecordBytes: 256,
  provideMs: 15_000,
  findProvidersMs: 15_000,
  /** Results of one search. */
  providersMax: 64,
  /** Mean interval between announcements, time until the retry of a failed one, and interval between checks. */
  reprovideMs: 1_800_000,
  reprovideRetryMs: 30_000,
  reprovideCheckMs: 5_000,
} as const;
