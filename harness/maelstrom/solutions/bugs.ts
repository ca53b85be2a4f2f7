/**
 * Mistakes that learners make, under the exercise that should catch them. The list was written
 * without regard to what the checkers can see. A bug that they miss stays on it.
 */
export const bugs = {
  "1": {
    "echo-request": "echoes the whole request instead of its text",
  },
  "2": {
    "id-without-node": "numbers its ids without the node's name",
    "id-from-clock": "makes ids of the node's name and the time in milliseconds",
    "id-from-leader": "asks the first node for every id, even during a partition",
  },
  "3a": {
    "reused-body": "replies with the request's body, whose message is still in it",
  },
  "3b": {
    "no-relay": "tells its neighbours only what it heard from clients",
  },
  "3c": {
    "no-retry": "sends each message to a neighbour once",
    "few-retries": "gives up on a neighbour after three attempts",
  },
  "3e": {
    "ack-clears-queue": "empties the queue on an acknowledgement, with what was added meanwhile",
    "full-batches-only": "sends only full batches, so the last messages stay behind",
  },
  "4": {
    "stale-sum": "trusts a read of seq-kv",
    "add-without-cas": "adds by reading and then writing",
    "add-ignores-conflict": "acknowledges an addition whose compare-and-swap failed",
    "resent-delta-counts-twice": "resends additions until acknowledged, and applies every copy",
  },
  "5a": {
    "poll-skips-first": "polls from after the requested offset",
    "poll-renumbers": "numbers the messages of each poll from zero",
    "commit-forgotten": "acknowledges committed offsets without storing them",
    "lists-log-end": "lists the end of each log as its committed offset",
  },
  "5b": {
    "send-without-cas": "takes an offset by reading and then writing",
    "local-commits": "keeps committed offsets only on the node that received them",
    "poll-skips-gap": "polls past an offset whose message is not stored yet",
  },
  "6a": {
    "own-writes-unseen": "reads from before the transaction, even after writing the key",
    "no-isolation": "interleaves the steps of concurrent transactions",
  },
  "6b": {
    "no-replication": "never tells other nodes of its writes",
    "replicates-once": "does not resend writes that a partition lost",
    "arrival-order": "applies replicated writes in the order of arrival, so nodes diverge",
    "waits-for-peers": "answers only once every node has the writes",
  },
  "6c": {
    "replicates-each-write": "replicates each write separately, including overwritten ones",
    "abort-keeps-writes": "aborts a transaction without undoing its writes",
  },
  "g-set": {
    "replaces-set": "replaces its set with a peer's instead of merging them",
  },
  "pn-counter": {
    "one-total": "merges one total per node by the maximum, which undoes decrements",
    "overwrites-totals": "takes a peer's totals even when its own are newer",
  },
  "txn-list-append": {
    "commit-without-cas": "commits by overwriting the database",
    "cached-reads": "answers read-only transactions from the last state that it saw",
    "commit-per-key": "commits each key of a transaction separately",
  },
  "lin-kv": {
    "cas-never-matches": "compares with a misspelt field, so every cas is refused",
    "cas-creates-key": "lets a cas succeed on a key that does not exist",
    "leader-reads-locally": "serves reads on the leader without asking a majority",
    "commits-alone": "commits entries before a majority has them",
    "votes-for-stale-log": "votes without comparing the candidate's log with its own",
  },
} as const;

export type Exercise = keyof typeof bugs;
export type Bug = { [Name in Exercise]: keyof (typeof bugs)[Name] }[Exercise];
