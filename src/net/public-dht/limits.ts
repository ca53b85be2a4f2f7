export const dhtLimits = {
  /** A node meets this many members before it in key order, and as many after it. */
  partnersPerSide: 16,
  /** Only this many of a node's open invitations, the newest, can locate it. */
  invitationsMax: 8,

  /** Other paths get this much time before a call begins. */
  headStartMs: 500,
  /** A relayed pair first tries this often to punch a hole for TCP. */
  tcpPunchesFirst: 3,
  callsAtOnceMax: 4,
  /** Punching through a symmetric NAT sends probes for up to 35 s. */
  callMs: 50_000,
  /** The pause after a failed call can grow long, since a member that returns makes its own call. */
  callPauseFirstMs: 1_000,
  callPauseMsMax: 900_000,
  /** Nobody can call a newcomer, so its pauses stay shorter. */
  joinPauseMsMax: 120_000,
  /** After this many failures, calls to a member draw on a budget that all members share. */
  callsUnmetered: 4,
  lateCalls: { burst: 32, perSecond: 1 / 120 },
  /** A call reads the note again at this interval, in case the member has just restarted. */
  rereadMs: 3_000,
  /** An inbound call waits this long at most for the address check, since a broker may be gone. */
  answerDelayMsMax: 700,
  /** HyperDHT refuses punches through symmetric NATs for this long after one. Its default of 20 s would add to the pauses above. */
  symmetricPunchPauseMs: 500,
  streamsMax: 128,

  notesAtOnceMax: 4,
  /** DHT nodes keep a note for two days, unless they leave. */
  republishMs: 8 * 3_600_000,
  noteRetryMsMax: 900_000,
  /** The child checks its outside address, and reports to the daemon, at this interval. */
  checkMs: 5_000,

  childSilentTicksMax: 30,
  childStopMs: 700,
  /** Pauses before the child starts again. They reset once a child has outlived the longest. */
  restartFirstMs: 250,
  restartMsMax: 20_000,
} as const;
