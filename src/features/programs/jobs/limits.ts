import type { ErrorCode } from "../../../core/errors.ts";

/** The errors of content that is damaged here, and that no member has. */
export const lostContentCodes: readonly ErrorCode[] = ["CORRUPT", "NOT_FOUND", "UNREACHABLE"];

const minuteMs = 60_000;
const dayMs = 1_440 * minuteMs;
const MiB = 2 ** 20;

export const jobLimits = {
  cpusMax: 65_536,
  memoryBytesMin: 8 * MiB,
  memoryBytesMax: 2 ** 50,
  memoryBytesDefault: 1_024 * MiB,
  timeoutMsDefault: 10 * minuteMs,
  timeoutMsMax: 30 * dayMs,
  /** Even an idle lender needs a moment to answer. */
  queueTimeoutMsMin: 1_000,
  /** Threads count as processes. */
  processesMax: 512,
  inputsMax: 64,
  /** How long `run` waits for data on an open standard input before it submits. A program in a pipeline needs time to start. */
  pipelineWaitMs: 2_000,
  /** The same for a socket, which a parent process writes at once or never. */
  socketWaitMs: 50,
  retriesMax: 10,
  retriesDefault: 3,
  /** Of one job, apart from those that failed. */
  attemptsKept: 32,
  /** In one request. */
  submittedMax: 1_000,
  /** Jobs whose inputs are stored at the same time. */
  storedAtOnce: 64,
  /** Of this node, with those that have ended. The oldest of these make room for new ones, once they ended `keptMsMin` ago. */
  jobsMax: 20_000,
  keptMsMin: 60 * minuteMs,
  /** How long jobs that have ended are listed and their results kept; also how long results wait for a member that is away. */
  keptMs: 7 * dayMs,
  /** Results of jobs of other members may take this part of `files.quota`, until they have been fetched. */
  waitingResultsPart: 1 / 4,
  /** A member that does not fetch so many results gets no more jobs run. */
  waitingResultsMax: 1_000,
  /** How many results are fetched at once. */
  collectedAtOnce: 16,
  collectRetryMs: 5_000,
  collectTriesMax: 12,
  /** A job that its owner's machine has paused for this long is given back, to run elsewhere. */
  pausedMsMax: 10 * minuteMs,
  /** A member that gave a job back gets none like it for this long; doubled each time until it ends one, up to `restMsMax`. */
  restMsMin: 1_000,
  restMsMax: 5 * minuteMs,
  /** A worker that has not failed, but cannot be reached, is given up after this time. */
  unreachableMs: minuteMs,
  /**
   * A job is taken from a worker that says for longer than this, all in all, that it is in such a state. While it runs, its own time limit is
   * added; the rest is for the queue of a cluster.
   */
  stateMsMax: {
    starting: minuteMs,
    preparing: dayMs,
    running: 70 * minuteMs,
    paused: dayMs,
  },
  /** Connections to workers stay open after the last job. */
  connectedMs: minuteMs,
  /** Before the first job is placed, so that all members can say what they offer. */
  offersMs: 300,
  /** Includes finding and dialling a worker that is no neighbour. */
  connectMs: 8_000,
  checkMs: 1_000,
  /** Of files that jobs get, unpacked on the disk of the member that runs them. */
  inputCacheBytesMax: 4_096 * MiB,
  /** Linux starts no program with longer arguments. */
  specBytesMax: 2 * MiB,
  /** Longest line of the protocol. */
  lineBytesMax: 3 * MiB,
  /** To a submitter that does not read; then its channel is closed. */
  unsentBytesMax: 64 * MiB,
  channelsMax: 1_000,
  channelsPerPeerMax: 2,
  logChannelsMax: 256,
  logChannelsPerPeerMax: 32,
  logChunkBytes: 64 * 1_024,
  logPollMs: 100,
  /** Output up to this size needs no transfer of its own. */
  inlineBytesMax: 4_096,
  /** Of each stream of a cancelled job, which may have been cancelled because it wrote without end. */
  cancelledBytesMax: MiB,
  /** How long a request for output waits for a worker, or for a result that is on its way. */
  outputWaitMs: 5_000,
  /** Text that says why a job failed. Paths in it can be long. */
  reasonCharsMax: 1_000,
  leaseMs: 20_000,
  leaseIdleMs: 5_000,
} as const;
