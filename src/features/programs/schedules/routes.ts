import { type Static, Type } from "typebox";
import { CommandName, commandSettings } from "../../../api/command-settings.ts";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { Ok } from "../../../api/schema.ts";
import { scheduleLimits } from "./limits.ts";
import type { Schedules } from "./schedules.ts";

const Text = Type.String({ minLength: 1, maxLength: 256 });

export const When = Type.Union(
  [
    Type.Object({ cron: Text, timeZone: Text }, { additionalProperties: false }),
    Type.Object(
      {
        everyMs: Type.Integer({
          minimum: 1,
          maximum: scheduleLimits.everyMsMax,
          description: "whole minutes, counted from 1970-01-01T00:00Z",
        }),
      },
      { additionalProperties: false },
    ),
  ],
  { description: "a cron expression, or a fixed interval" },
);
export type When = Static<typeof When>;

const CatchUp = Type.Union([Type.Literal("none"), Type.Literal("last"), Type.Literal("all")], {
  description: "which missed ticks still run",
});
export type CatchUp = Static<typeof CatchUp>;

const settings = {
  when: When,
  catchUp: CatchUp,
  ...commandSettings,
  council: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: 128,
      description: "lets each tick run on one machine only",
    }),
  ),
  withoutMajority: Type.Optional(
    Type.Boolean({ description: "run a tick even if the council has no quorum" }),
  ),
};

export const ScheduleSettings = Type.Object(settings, {
  title: "ScheduleSettings",
  additionalProperties: false,
});
export type ScheduleSettings = Static<typeof ScheduleSettings>;

const NullableText = Type.Union([Type.String(), Type.Null()]);

export const Run = Type.Object(
  {
    peerId: Type.String(),
    name: NullableText,
    startedAt: Type.Number({ description: "Unix ms" }),
    ms: Type.Union([Type.Number(), Type.Null()], {
      description: "null until it has ended, or if it was interrupted",
    }),
    problem: NullableText,
  },
  { title: "ScheduleRun" },
);
export type Run = Static<typeof Run>;

export const Schedule = Type.Object(
  {
    name: CommandName,
    ...settings,
    nextRunAt: Type.Union([Type.Number(), Type.Null()], { description: "Unix ms" }),
    isRunning: Type.Boolean(),
    lastRuns: Type.Array(Run, { description: "of the last tick, on all machines" }),
    problem: Type.Union([Type.String(), Type.Null()], {
      description: "why the last tick failed or did not run here",
    }),
    warning: Type.Union([Type.String(), Type.Null()], {
      description:
        "its last run is missing from lastRuns, or another machine of the council runs it at other times",
    }),
  },
  { title: "Schedule" },
);
export type Schedule = Static<typeof Schedule>;

export const ScheduleList = Type.Object(
  {
    schedules: Type.Array(Schedule),
    problem: Type.Optional(Type.String({ description: "why schedules are missing from the list" })),
  },
  { title: "Schedules" },
);

export function scheduleRoutes(schedules: Schedules) {
  return [
    defineRoute("GET /v1/schedules", {
      summary: "List this node's schedules",
      response: { as: "json", schema: ScheduleList },
      handle: () => {
        const problem = schedules.fileProblem;
        return jsonReply({
          schedules: schedules.list(),
          ...(problem !== undefined && { problem }),
        });
      },
    }),
    defineRoute("PUT /v1/schedules/{name}", {
      summary: "Run a command on a schedule; replaces the schedule of that name",
      body: { as: "json", schema: ScheduleSettings },
      response: { as: "json", schema: Schedule },
      handle: async ({ params: { name }, body }) =>
        jsonReply(await schedules.put(name, body.value)),
    }),
    defineRoute("POST /v1/schedules/{name}/runs", {
      summary: "Start the command of a schedule now",
      query: Type.Object({
        wait: Type.Optional(Type.Boolean({ description: "answer when the command has ended" })),
      }),
      response: { as: "json", schema: Schedule },
      waitMs: () => Infinity, // the command has its own timeout
      handle: async ({ params: { name }, query: { wait } }) =>
        jsonReply(wait === true ? await schedules.runToEnd(name) : schedules.run(name)),
    }),
    defineRoute("DELETE /v1/schedules/{name}", {
      summary: "Remove a schedule, and stop its running command",
      response: { as: "json", schema: Ok },
      handle: async ({ params: { name } }) => {
        await schedules.remove(name);
        return jsonReply({ ok: true });
      },
    }),
  ];
}
