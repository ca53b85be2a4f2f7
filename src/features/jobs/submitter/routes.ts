import { type Static, Type } from "typebox";
import { eventStream, jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { LeftOut } from "../../files/schemas.ts";
import { Attempt, Job } from "./job.ts";
import { readJobOutput } from "./job-output.ts";
import type { Jobs, JobsDeps } from "./jobs.ts";
import { jobLimits } from "../limits.ts";
import { submitJobs, SubmitRequest } from "./submit.ts";
import { whyNotRunning } from "./why.ts";

const MemberName = Type.Union([Type.String(), Type.Null()], { description: "name of the member" });

export const JobView = Type.Object(
  {
    ...Job.properties,
    attempts: Type.Array(Type.Object({ ...Attempt.properties, name: MemberName })),
  },
  { title: "Job" },
);
export type JobView = Static<typeof JobView>;
const SubmittedJob = Type.Object(
  { ...JobView.properties, leftOut: LeftOut },
  { title: "SubmittedJob" },
);
export const JobList = Type.Object({ jobs: Type.Array(JobView) }, { title: "Jobs" });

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

export type JobRoutesDeps = Omit<JobsDeps, "rows"> & { readonly jobs: Jobs };

export function jobRoutes(deps: JobRoutesDeps) {
  const { jobs, members } = deps;
  const view = (job: Job): JobView => {
    const attempts = job.attempts.map((one) => ({
      ...one,
      name: members.name(one.peerId) ?? null,
    }));
    return { ...job, attempts };
  };
  return [
    defineRoute("GET /v1/jobs", {
      summary: "List the latest jobs of this node",
      query: ListQuery,
      response: { as: "json", schema: JobList },
      handle: ({ query: { limit = 100 } }) =>
        jsonReply({ jobs: jobs.list().slice(-limit).map(view) }),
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
    defineRoute("GET /v1/jobs/{id}/output", {
      summary: "Get a job's output",
      query: OutputQuery,
      response: { as: "bytes" },
      handle: ({ params: { id }, query: { follow = false, stream = "stdout" }, signal }) => ({
        kind: "stream",
        type: "application/octet-stream",
        chunks: readJobOutput(deps, jobs.get(id).id, { stream, follows: follow }, signal),
      }),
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
