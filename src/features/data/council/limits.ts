export const councilLimits = {
  votersMax: 7,
  /** A voter that lacks registers which others have takes up to twice as many. */
  registersMax: 10_000,
  keyBytesMax: 256,
  valueBytesMax: 64 * 1024,
  /** If so many later changes come before a proposer knows the outcome of its own, it stays unknown. */
  changesRemembered: 16,
  /**
   * The counter of a ballot may be ahead of the Unix time in milliseconds by this much. Honest proposers count from 1 and need years to
   * get there; a hostile one cannot use up the numbers, since time goes on faster than a register changes.
   */
  ballotsAheadMax: 86_400_000,
  keysListed: 1_000,
  /** Of the registers that a voter sends for a page of `cas ls`, unless it sends only one. */
  listedBytesMax: 256 * 1024,
  /** Registers whose next change needs one round trip only. */
  preparedMax: 256,
  /** Longest time between two collections of deleted registers by one voter. */
  collectMs: 1_200_000,
  /** After so many deletions, a voter collects them at once. */
  deletionsPerCollection: 256,
  /** While there are leases, a voter saves its running time this often, and tries again to end those that have expired. */
  leaseCheckMs: 60_000,
  /** Voters delay a collection by up to this time, so that they seldom compete. */
  collectJitterMs: 500,
  /** Registers that are read or copied at the same time. */
  registersAtOnce: 32,
  /** After a recovery, versions continue at the milliseconds since this time. That is 50 years below what voters accept. */
  recoveryEpochMs: Date.UTC(2020, 0, 1),
  /** If the clock is behind the versions, they rise by this much. A lease that is renewed three times a second needs ten years for as many. */
  recoveryVersionGap: 1_000_000_000,
  /** The report of a recovery shows this much of each discarded value. */
  charactersShown: 200,
  /** So many digits of a council's id are shown, and identify it. */
  idDigitsShown: 8,
  /** A voter remembers the latest collected deletions in so many rows for registers, and as many for leases. */
  collected: { rows: 1_024, perRow: 8 },
  /** A rollback is noticed until the voter has voted in so many later runs. */
  pausesRemembered: 8,
  /** How often a member saves the latest vote that it has seen of a voter, at most. */
  witnessMs: 10_000,
  /** The shortest and longest pause before a connected voter that has refused is asked again. */
  probeMs: { from: 250, to: 30_000 },
  /** Others wait this much longer than the lease lasts, since clocks run at different rates. */
  leaseMargin: 1.05,
  leaseMsMin: 1_000,
  leaseMsDefault: 30_000,
  leaseMsMax: 86_400_000,
  /** In the queue of one lease, which must fit into a register. Further waiters join as places become free. */
  waitersMax: 256,
  /** A waiter that is not woken tries again after this time, since the lease may have expired. */
  leaseWaitMs: 1_000,
  /** Calls that wait to be woken, for one lease and on one daemon. Each takes a connection, of which a browser has 6 and the library 64. */
  wakeable: { perLease: 4, perDaemon: 32 },
  /** A waiter that is further back pauses this long for each one ahead, up to `leaseWaitMs`. */
  pausePerWaiterMs: 100,
  /** A waiter that leaves a free lease alone for this time loses its place. */
  leaseTurnMs: 3_000,
  /** Councils of a network that are shown. */
  listed: 100,
  /** A value of control characters takes six times its bytes as JSON. */
  lineBytesMax: 512 * 1024,
  channelsMax: 1_000,
  channelsPerPeerMax: 2,
  connectMs: 2_000,
  /** A channel to a voter is closed after this time without a question. */
  idleMs: 60_000,
  /** How long a voter counts as missing after a failed dial, although it is alive. */
  unreachableMs: 60_000,
  /** Assumed for a voter that has to be dialled. */
  unknownRoundTripMs: 1_000,
  /** From one member. */
  questionsAtOnceMax: 64,
  /** Time of the event loop that the questions of one member may take. What is over it waits. */
  workMsBurst: 1_000,
  workMsPerSecond: 500,
  /** To one voter, which has not answered. */
  questionsWaitingMax: 1_000,
  /** For an answer; the round trip is added to this and to the times below. */
  answerMs: 5_000,
  /** From a change until its outcome is reported as unknown. */
  changeMs: 5_000,
  /** When a voter does not answer, the others are asked again with a new ballot after this time. */
  roundMs: 1_000,
  /** The same for reads while voters disagree. */
  readMs: 100,
  /** Longest pause of a proposer that another one has overtaken; it doubles from 16 ms. */
  backOffMsMax: 500,
} as const;
