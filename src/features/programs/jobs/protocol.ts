/**
 * The messages between the member that submits jobs and a *worker*, a member that runs them. The submitter opens a channel to each
 * worker and keeps it open while it has jobs. Layout: docs/reference/formats/wire.md, "Jobs".
 *
 * The worker first lists all that it knows of the submitter's jobs. So after a lost connection or a restart of either, both agree again:
 * the worker is told to forget what is not needed, and what it does not know runs again.
 */
import { type Static, Type } from "typebox";
import { Word } from "../../../api/command-settings.ts";
import { jobLimits } from "./limits.ts";

export const jobsPurpose = "/coterie/jobs/1.0.0";
export const jobLogsPurpose = "/coterie/job-logs/1.0.0";

export const Id = Type.String({ pattern: "^[0-9a-f]{32}$" });
const Bytes = Type.Integer({ minimum: 0 });
const NullableReason = Type.Union([
  Type.String({ maxLength: jobLimits.reasonCharsMax }),
  Type.Null(),
]);

const Content = Type.Object(
  { cid: Type.String({ maxLength: 128 }), bytes: Bytes },
  { title: "Content" },
);
const NullableContent = Type.Union([Content, Type.Null()]);

export const Limits = {
  cpus: Type.Integer({ minimum: 1, maximum: jobLimits.cpusMax }),
  memoryBytes: Type.Integer({
    minimum: jobLimits.memoryBytesMin,
    maximum: jobLimits.memoryBytesMax,
  }),
  timeoutMs: Type.Integer({
    minimum: 1,
    maximum: jobLimits.timeoutMsMax,
    description: "how long it may run, without pauses",
  }),
};

export const Command = Type.Array(Word, {
  minItems: 1,
  maxItems: 256,
  description: "the program and its arguments; no shell is involved",
});

/** The input of this name is what the program reads from its standard input. */
export const stdinName = "-";

/** A name in the working directory of the job. */
export const FileName = Type.String({ pattern: "^(?!\\.{1,2}$)[^/\\0]{1,255}$" });

/** What a job runs, with which files and limits. */
export const JobSpec = Type.Object(
  {
    command: Command,
    inputs: Type.Array(Type.Object({ name: FileName, ...Content.properties }), {
      maxItems: jobLimits.inputsMax,
    }),
    ...Limits,
  },
  { title: "JobSpec" },
);
export type JobSpec = Static<typeof JobSpec>;

const Output = Type.Union(
  [
    Content,
    Type.Object({
      bytes: Bytes,
      base64: Type.String({ maxLength: Math.ceil(jobLimits.inlineBytesMax / 3) * 4 }),
    }),
    Type.Null(),
  ],
  { description: "small output is in the outcome itself; null if there was none" },
);

export const Outcome = Type.Object(
  {
    exitCode: Type.Integer({ minimum: 0, maximum: 255 }),
    reason: NullableReason,
    files: NullableContent,
    stdout: Output,
    stderr: Output,
    droppedBytes: Type.Optional(
      Type.Object(
        { stdout: Bytes, stderr: Bytes },
        { description: "how much is missing from the beginning of the output" },
      ),
    ),
  },
  { title: "JobOutcome" },
);
export type Outcome = Static<typeof Outcome>;

/** One run of a job on one worker. `returned` ones ended through no fault of the job. */
export const AttemptReport = Type.Object({
  id: Id,
  state: Type.Enum(["preparing", "running", "paused", "ended", "returned"]),
  /** Why it is paused or was returned. */
  reason: NullableReason,
  outcome: Type.Union([Outcome, Type.Null()]),
});
export type AttemptReport = Static<typeof AttemptReport>;

/** What a worker offers to the submitter. */
export const Offer = Type.Object({
  /** In all; 0 if it runs no jobs of this submitter. */
  cpus: Type.Integer({ minimum: 0 }),
  memoryBytes: Bytes,
  freeCpus: Type.Integer({ minimum: 0 }),
  freeMemoryBytes: Bytes,
  /** Why it starts no job now. */
  problem: NullableReason,
  /** The number of `start` lines on this channel that the free capacity takes into account. */
  seen: Type.Integer({ minimum: 0 }),
});
export type Offer = Static<typeof Offer>;

export const SubmitterLine = Type.Union([
  /** The first line. The worker then reports all attempts, and from then on each change. */
  Type.Object({ list: Type.Literal(true) }),
  Type.Object({ start: Type.Object({ id: Id, spec: JobSpec }) }),
  /** Ends it if it runs, and removes its result. With `keepsOutput`, it is reported as ended instead, and stays until it is forgotten. */
  Type.Object({ forget: Id, keepsOutput: Type.Optional(Type.Boolean()) }),
]);
export type SubmitterLine = Static<typeof SubmitterLine>;

export const WorkerLine = Type.Object({
  /** The answer to `list`: all attempts of this submitter. A line for each of them follows, and then the first offer. */
  attempts: Type.Optional(Type.Array(Id)),
  attempt: Type.Optional(AttemptReport),
  offer: Type.Optional(Offer),
});
export type WorkerLine = Static<typeof WorkerLine>;

export const LogRequest = Type.Object({
  id: Id,
  stream: Type.Enum(["stdout", "stderr"]),
  /** Until the program has ended; else only what it has written so far. */
  follows: Type.Boolean(),
});
export type LogRequest = Static<typeof LogRequest>;

/** Why a worker returns a job for which it has no room. Submitters go by these words. */
export const busyReason = "it was busy with other jobs";
