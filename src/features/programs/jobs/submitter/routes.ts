import { type Static, Type } from "typebox";
import { eventStream, jsonReply } from "../../../../api/reply.ts";
import { defineRoute } from "../../../../api/route.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { leftOutProperties } from "../../../files/shares/schemas.ts";
import { Attempt, Job, ResultParts } from "./job.ts";
import { readJobOutput } from "./job-output.ts";
import type { Jobs, JobsDeps } from "./jobs.ts";
import { jobLimits } from "../limits.ts";
import { evictedParts, evictionError } from "./results.ts";
import { submitJobs, SubmitRequest } from "./submit.ts";
import { whyNotRunning } from "./why.ts";

const MemberName = Type.Union([Type.String(), Type.Null()], { description: "name of the member" });

export const JobView = Type.Object(
  {
    ...Job.properties,
    attempts: Type.Array(Type.Object({ ...Attempt.properties, name: MemberName })),
    evicted: Type.Optional({
      ...ResultParts,
      description: "delivered parts of the result that this node no longer has",
    }),
  },
  { title: "Job" },
);
export type JobView = Static<typeof JobView>;
const SubmittedJob = Type.Object(
  { ...JobView.properties, ...leftOutProperties },
  { title: "SubmittedJob" },
);
export const JobList = Type.Object(
  {
    jobs: Type.Array(JobView),
    omitted: Type.Optional(Type.Integer({ description: "older jobs beyond the limit" })),
  },
  { title: "Jobs" },
);

export const WhyView = Type.Object(
  {
    state: Job.properties.state,
    members: Type.Array(
      Type.Object({
        peerId: Type.String(),
        name: MemberName,
        reason: Type.String(),
        isDelaying: Type.Boolean({
          description: "the job waits for this member, or for it and others",
        }),
      }),
    ),
  },
  { title: "JobReasons" },
);
export type WhyView = Static<typeof WhyView>;

const ListQuery = Type.Object(
  {
    limit: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: jobLimits.jobsMax,
        description: "the latest ones (100)",
      }),
    ),
  },
  { additionalProperties: false },
);
const OutputQuery = Type.Object(
  {
    stream: Type.Optional(Type.Enum(["stdout", "stderr"])),
    follow: Type.Optional(Type.Boolean({ description: "until the job has ended" })),
  },
  { additionalProperties: false },
);

const Delivery = Type.Object(
  { parts: ResultParts, isPrinted: Job.properties.isPrinted },
  { title: "JobDelivery", additionalProperties: false },
);
const Removal = Type.Object(
  {
    ids: Type.Optional(
      Type.Array(Type.String(), { maxItems: jobLimits.submittedMax, description: "or prefixes" }),
    ),
    ended: Type.Optional(Type.Boolean({ description: "all jobs that have ended" })),
  },
  { title: "JobRemoval", additionalProperties: false },
);

function idsToRemove(jobs: Jobs, { ids = [], ended = false }: Static<typeof Removal>): string[] {
  if (ended === ids.length > 0) {
    throw new CoterieError("BAD_REQUEST", "name either some jobs, or all that have ended", {
      hint: "run: coterie jobs rm JOB; or run: coterie jobs rm --ended",
    });
  }
  return ended ? jobs.list().flatMap(({ id, endedAt }) => (endedAt === null ? [] : id)) : ids;
}

export type JobRoutesDeps = Omit<JobsDeps, "rows"> & { readonly jobs: Jobs };

export function jobRoutes(deps: JobRoutesDeps) {
  const { cache, jobs, members } = deps;
  const view = (job: Job): JobView => {
    const attempts = job.attempts.map((one) => ({
      ...one,
      name: members.name(one.peerId) ?? null,
    }));
    const evicted = evictedParts(job, cache);
    return { ...job, attempts, ...(evicted.length > 0 && { evicted }) };
  };
  return [
    defineRoute("GET /v1/jobs", {
      summary: "List the latest jobs of this node",
      query: ListQuery,
      response: { as: "json", schema: JobList },
      handle: ({ query: { limit = 100 } }) => {
        const all = jobs.list();
        const omitted = all.length - limit;
        return jsonReply({ jobs: all.slice(-limit).map(view), ...(omitted > 0 && { omitted }) });
      },
    }),
    defineRoute("POST /v1/jobs", {
      summary: "Run programs on members that accept jobs",
      body: { as: "json", schema: SubmitRequest },
      response: { as: "events", schema: SubmittedJob },
      handle: ({ body, signal }) => {
        const submitted = submitJobs(
          { ...deps, add: (added) => jobs.add(added) },
          body.value,
          signal,
        );
        return eventStream(submitted, (job) => ({ data: JSON.stringify(view(job)) }));
      },
    }),
    defineRoute("GET /v1/jobs/{id}", {
      summary: "Get a job, by its id or a prefix of it",
      response: { as: "json", schema: JobView },
      handle: ({ params: { id } }) => jsonReply(view(jobs.get(id))),
    }),
    defineRoute("DELETE /v1/jobs/{id}", {
      summary: "Cancel a job; one that has ended stays as it is",
      response: { as: "json", schema: JobView },
      handle: async ({ params: { id } }) => jsonReply(view(await jobs.cancel(id))),
    }),
    defineRoute("POST /v1/jobs/remove", {
      summary: "Remove jobs that have ended, with their results",
      body: { as: "json", schema: Removal },
      response: { as: "json", schema: Type.Object({ removed: Type.Array(Type.String()) }) },
      handle: async ({ body }) =>
        jsonReply({ removed: await jobs.remove(idsToRemove(jobs, body.value)) }),
    }),
    defineRoute("POST /v1/jobs/{id}/delivered", {
      summary: "Confirm that parts of a job's result were received, so that they may be evicted",
      body: { as: "json", schema: Delivery },
      response: { as: "json", schema: JobView },
      handle: async ({ params: { id }, body }) =>
        jsonReply(view(await jobs.markDelivered(id, body.value.parts, body.value.isPrinted))),
    }),
    defineRoute("GET /v1/jobs/{id}/output", {
      summary: "Get a job's output",
      query: OutputQuery,
      response: { as: "bytes" },
      handle: ({ params: { id }, query: { follow = false, stream = "stdout" }, signal }) => {
        const job = jobs.get(id);
        if (evictedParts(job, cache).includes(stream)) throw evictionError(job);
        const follows = follow && job.endedAt === null;
        return {
          kind: "stream",
          type: "application/octet-stream",
          chunks: readJobOutput(deps, job.id, { stream, follows }, signal),
          // A stream of bytes cannot carry a reason once it has begun.
          firstWithinMs: follows ? 0 : 2 * jobLimits.connectMs + jobLimits.outputWaitMs,
        };
      },
    }),
    defineRoute("GET /v1/jobs/{id}/why", {
      summary: "Find out for each member why a job does not run there, or how it failed",
      response: { as: "json", schema: WhyView },
      handle: ({ params: { id } }) => jsonReply(whyNotRunning(deps, jobs.get(id))),
    }),
    defineRoute("GET /v1/job-groups/{group}", {
      summary:
        "Follow jobs that were submitted together: first each of them, then changes, until all have ended",
      response: { as: "events", schema: JobView },
      handle: ({ params: { group }, signal }) =>
        eventStream(jobs.follow(group, signal), (job) => ({ data: JSON.stringify(view(job)) })),
    }),
    defineRoute("DELETE /v1/job-groups/{group}", {
      summary: "Cancel all jobs that were submitted together",
      response: { as: "json", schema: Type.Object({ cancelled: Type.Integer() }) },
      handle: async ({ params: { group } }) =>
        jsonReply({ cancelled: await jobs.cancelGroup(group) }),
    }),
  ];
}
