/** A job as the member that submitted it keeps it. */
import { type Static, Type } from "typebox";
import { jobLimits } from "../limits.ts";
import { Id, JobSpec, Outcome } from "../protocol.ts";

const NullableText = Type.Union([Type.String(), Type.Null()]);

/** `failed` by itself; `returned` or `lost` through no fault of the job; `unneeded` because another attempt was accepted. */
const overStates = ["accepted", "failed", "returned", "lost", "unneeded"] as const;
const liveStates = ["starting", "preparing", "running", "paused", "ended"] as const;

export const Attempt = Type.Object(
  {
    id: Id,
    peerId: Type.String(),
    state: Type.Enum([...liveStates, ...overStates], {
      description: "an attempt that has ended is accepted once its result is here",
    }),
    startedAt: Type.Number({ description: "Unix ms" }),
    problem: NullableText,
    output: Type.Optional(
      Type.Enum(["awaited", "kept", "lost"], {
        description: "of the attempt that a cancellation has ended",
      }),
    ),
  },
  { title: "JobAttempt" },
);
export type Attempt = Static<typeof Attempt>;

export function isLive({ state }: Attempt): boolean {
  return (liveStates as readonly string[]).includes(state);
}

/** True once the program of a live attempt has started. */
export function hasBegun({ state }: Attempt): boolean {
  return state === "running" || state === "paused" || state === "ended";
}

export const QueueTimeout = Type.Integer({
  minimum: jobLimits.queueTimeoutMsMin,
  description:
    "the job fails with NO_LENDER after waiting this long for a lender; no limit by default",
});

export const Retries = Type.Integer({
  minimum: 0,
  maximum: jobLimits.retriesMax,
  description: "retries of a failed job, each on another member",
});

const resultParts = ["files", "stdout", "stderr"] as const;
export type ResultPart = (typeof resultParts)[number];
export const ResultParts = Type.Array(Type.Enum(resultParts), { maxItems: resultParts.length });

export const Job = Type.Object(
  {
    id: Id,
    group: Type.String({ description: "shared by jobs that were submitted together" }),
    name: Type.Union([Type.String(), Type.Null()], { description: "the file of run --each" }),
    spec: JobSpec,
    on: Type.String({ description: "any, tag:KEY, tag:KEY=VALUE or a peer id" }),
    retries: Retries,
    queueTimeoutMs: Type.Optional(QueueTimeout),
    ranAt: Type.Optional(
      Type.Number({ description: "with a queue timeout: when its program last ran, in Unix ms" }),
    ),
    state: Type.Enum(["queued", "running", "succeeded", "failed", "cancelled"]),
    submittedAt: Type.Number({ description: "Unix ms" }),
    endedAt: Type.Union([Type.Number(), Type.Null()]),
    attempts: Type.Array(Attempt),
    outcome: Type.Union([Outcome, Type.Null()], {
      description: "of the latest attempt whose result is here",
    }),
    problem: Type.Union([Type.String(), Type.Null()], {
      description: "why its result could not be fetched yet, or why it failed without one",
    }),
    errorCode: Type.Optional(
      Type.Literal("NO_LENDER", { description: "it has failed by its queue timeout" }),
    ),
    delivered: Type.Optional({
      ...ResultParts,
      description:
        "parts of the result that the user has, which make room when files.quota is full",
    }),
    isPrinted: Type.Optional(
      Type.Literal(true, { description: "its command printed all output, and wanted no files" }),
    ),
  },
  { title: "Job" },
);
export type Job = Static<typeof Job>;

/** The parts of the result that take space in the block store. Small output is in the job itself. */
export function storedParts({ delivered = [], outcome }: Job) {
  return resultParts.flatMap((part) => {
    const content = outcome?.[part];
    if (!content || !("cid" in content)) return [];
    return { part, cid: content.cid, isDelivered: delivered.includes(part) };
  });
}

/** The parts of the result that the user does not have yet, whatever their size. */
export function undeliveredParts({ delivered = [], outcome }: Job): ResultPart[] {
  return resultParts.filter((part) => outcome?.[part] && !delivered.includes(part));
}

/** The attempt whose result is the job's `outcome`. */
export function outcomeAttempt({ attempts }: Pick<Job, "attempts">): Attempt | undefined {
  return (
    attempts.find(({ state, output }) => state === "accepted" || output === "kept") ??
    attempts.findLast(({ state }) => state === "failed")
  );
}

/** The attempt of a cancelled job whose output is still on its worker. */
export function awaitedAttempt({ attempts }: Job): Attempt | undefined {
  return attempts.find(({ output }) => output === "awaited");
}

/** Why the program failed; undefined if it did not. */
export function failureOf({ exitCode, reason }: Outcome): string | undefined {
  return reason ?? (exitCode === 0 ? undefined : `exit code ${exitCode}`);
}
