import { type Static, Type } from "typebox";
import { jsonReply } from "../../../../api/reply.ts";
import { defineRoute, type Reply } from "../../../../api/route.ts";
import { humanBytes } from "../../../../cli/format.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { type Lending, LendingSettings } from "./lending.ts";
import type { LocalWorker } from "./local-worker.ts";
import { Id, JobSpec } from "../protocol.ts";

const NullableText = Type.Union([Type.String(), Type.Null()]);

export const LendingView = Type.Object(
  {
    settings: Type.Union([LendingSettings, Type.Null()], {
      description: "null if this node accepts no jobs",
    }),
    cpus: Type.Integer({ minimum: 0, description: "total for all jobs" }),
    memoryBytes: Type.Number({ minimum: 0, description: "total for all jobs" }),
    problem: Type.Union([Type.String(), Type.Null()], { description: "why no job can run" }),
    pause: Type.Union([Type.String(), Type.Null()], { description: "why all jobs wait now" }),
    limits: Type.Array(
      Type.Object({
        limit: Type.String(),
        holds: Type.Enum(["enforced", "watched", "no"], {
          description: "a watched limit can be exceeded for a moment, until the job is ended",
        }),
        detail: Type.String(),
      }),
    ),
    jobs: Type.Array(
      Type.Object({
        id: Id,
        submitter: Type.String({ description: "peer id" }),
        name: NullableText,
        command: JobSpec.properties.command,
        cpus: JobSpec.properties.cpus,
        memoryBytes: JobSpec.properties.memoryBytes,
        startedAt: Type.Number({ description: "Unix ms" }),
      }),
      { description: "jobs that run here now" },
    ),
  },
  { title: "Lending" },
);
export type LendingView = Static<typeof LendingView>;

type LendingControl = {
  readonly lending: Lending;
  readonly localWorker: LocalWorker;
  /** Undefined accepts no more jobs. */
  change(settings: LendingSettings | undefined): Promise<void>;
};

export function lendingRoutes(
  { members }: Pick<FeatureContext, "members">,
  { change, lending, localWorker }: LendingControl,
) {
  const reply = async (): Promise<Reply> => {
    const { limits, problem } = await localWorker.examine();
    const diskText = `${humanBytes(Math.max(0, localWorker.resultBytesLeft()))} for each job, from a quarter of files.quota`;
    const view: LendingView = {
      settings: lending.settings ?? null,
      ...localWorker.capacity(),
      problem: lending.problem ?? problem,
      pause: localWorker.pauseReason,
      limits: limits.map((one) =>
        one.limit === "disk" ? { ...one, detail: `${diskText}; ${one.detail}` } : one,
      ),
      jobs: localWorker.running().map(({ report, spec, startedAt, submitter }) => {
        const { command, cpus, memoryBytes } = spec;
        const name = members.name(submitter) ?? null;
        return { id: report.id, submitter, name, command, cpus, memoryBytes, startedAt };
      }),
    };
    return jsonReply(view);
  };
  return [
    defineRoute("GET /v1/lending", {
      summary:
        "Get what this node offers to jobs, which limits are enforced, and which jobs run here",
      response: { as: "json", schema: LendingView },
      handle: reply,
    }),
    defineRoute("PUT /v1/lending", {
      summary: "Let members run programs on this machine",
      body: { as: "json", schema: LendingSettings },
      response: { as: "json", schema: LendingView },
      handle: async ({ body }) => {
        await change(body.value);
        return reply();
      },
    }),
    defineRoute("DELETE /v1/lending", {
      summary: "Accept no more jobs, and end those that run here",
      response: { as: "json", schema: LendingView },
      handle: async () => {
        await change(undefined);
        return reply();
      },
    }),
  ];
}
