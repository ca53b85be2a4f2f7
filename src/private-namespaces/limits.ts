const KiB = 1024;
const MiB = 1024 * KiB;

export const scopeLimits = {
  /** Scopes that one node holds. */
  heldMax: 64,
  /** @internal Retained copies that stay open, the last used. A reader of any other one gets an error. */
  retainedOpenMax: 4,
  /** Stores of one scope that a reader has set aside. With so many it refills no more. */
  setAsideMax: 8,
  quotaBytes: 256 * MiB,
  /** Policy registers of one member, over all scopes. Others are ignored. */
  registersPerMemberMax: 2_048,
  registerBytesMax: 1 * KiB,
  /** Live writers that each holder stays connected to. */
  ringWriters: 3,
  /** Sessions opened to one peer at a time, over all scopes. */
  sessionsPerPeerMax: 4,
  /** For the first frame of a stream. */
  greetingMs: 10_000,
  /** Larger batches are left to reconciliation, so that small ones do not queue behind them. */
  pushBytesMax: 48 * KiB,
  pushQueueBytesMax: 1 * MiB,
  /** Peers that a push names as having it already. */
  informedMax: 256,

  copiesMax: 16,
  /** For how long a holder of a sharded scope may be down before another takes its place, unless the scope says otherwise. */
  replaceAfterMs: 3_600_000,
  /** With less free disk space, a node takes no more copies, and checks again at this interval. */
  roomBytesMin: 256 * MiB,
  roomCheckMs: 60_000,
  /** Copies that one node hands over at a time, and how long each waits for its receipts before it starts over. */
  handoffsMax: 4,
  handoffMs: 30_000,
  /** How long a write waits for a second holder, besides two round trips. */
  secondHolderMs: 2_000,
  /** A page of the history ends with the version that reaches either. */
  historyPage: { versionsMax: 512, bytesMax: 128 * KiB },
  historyAnswerBytesMax: 512 * KiB,
  /** Receipts asked of one peer at a time. */
  receiptsPerPeerMax: 8,

  /** @internal */
  removal: {
    /** For a holder to answer the manager, or it counts as away. */
    answerMs: 3_000,
    /** For the manager to fetch what a holder has, including one retry, or it counts as away. */
    fetchMs: 7_000,
    /** A session that began less than this before that fetch may have ended after it. */
    marginMs: 2_000,
    /** Holders that fit in the register. Others count as away. */
    presentMax: 60,
    retryMs: 30_000,
  },
} as const;
