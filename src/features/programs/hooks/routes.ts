import { type Static, Type } from "typebox";
import { CommandName, commandSettings } from "../../../api/command-settings.ts";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { Ok } from "../../../api/schema.ts";
import { limits } from "../../../core/limits.ts";
import { conditionForms } from "../../network/members/filter.ts";
import type { Hooks } from "./hooks.ts";
import { hookLimits } from "./limits.ts";

const Text = Type.String({ minLength: 1, maxLength: 1_024 });

const HookEvent = Type.Union([
  Type.Literal("change"),
  Type.Literal("member-joined"),
  Type.Literal("member-failed"),
  Type.Literal("member-recovered"),
  Type.Literal("member-offline"),
  Type.Literal("member-removed"),
  Type.Literal("member-updated"),
  Type.Literal("health-changed"),
  Type.Literal("event"),
  Type.Literal("question"),
  Type.Literal("folder-changed"),
]);
export type HookEvent = Static<typeof HookEvent>;

const settings = {
  event: HookEvent,
  namespace: Type.Optional(Text),
  prefix: Type.Optional(Type.String({ maxLength: 1_024, description: "of keys" })),
  types: Type.Optional(Type.Array(Text, { maxItems: 16, description: "of keys; all if absent" })),
  topic: Type.Optional(Text),
  folderName: Type.Optional(
    Type.String({ ...Text, description: "of a synchronized folder; all if absent" }),
  ),
  tags: Type.Optional(
    Type.Array(Text, {
      maxItems: limits.tagsMax,
      description: `conditions that a member must all meet: ${conditionForms}`,
    }),
  ),
  ...commandSettings,
  batch: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: hookLimits.batchMax,
      description: "maximum events per run",
    }),
  ),
};

/** `namespace`, `prefix` and `types` are for the event `change`, `topic` for `event` and `question`, `folderName` for `folder-changed`,
 * and `tags` for the events of members.
 */
export const HookSettings = Type.Object(settings, {
  title: "HookSettings",
  additionalProperties: false,
});
export type HookSettings = Static<typeof HookSettings>;

const HookRequest = Type.Object(
  { ...settings, name: Type.Optional(CommandName) },
  { title: "HookRequest", additionalProperties: false },
);
export type HookRequest = Static<typeof HookRequest>;

export const Hook = Type.Object(
  {
    name: CommandName,
    ...settings,
    runs: Type.Integer({ minimum: 0, description: "since the daemon started" }),
    lastRunAt: Type.Union([Type.Number(), Type.Null()], { description: "Unix ms" }),
    lastRunMs: Type.Union([Type.Number(), Type.Null()], { description: "how long it took" }),
    failures: Type.Integer({ minimum: 0, description: "failed runs since the last good one" }),
    problem: Type.Union([Type.String(), Type.Null()], { description: "of the last run" }),
    missed: Type.Optional(
      Type.Integer({
        description: "messages that it never got, since it was too slow or the daemon stopped",
      }),
    ),
    missedDeletions: Type.Optional(
      Type.Literal(true, {
        description: "it fell too far behind, so it got all keys again, but not the deleted ones",
      }),
    ),
  },
  { title: "Hook" },
);
export type Hook = Static<typeof Hook>;

export const HookList = Type.Object({ hooks: Type.Array(Hook) }, { title: "Hooks" });

export function hookRoutes(hooks: Hooks) {
  return [
    defineRoute("GET /v1/hooks", {
      summary: "List this node's hooks",
      response: { as: "json", schema: HookList },
      handle: () => jsonReply({ hooks: hooks.list() }),
    }),
    defineRoute("POST /v1/hooks", {
      summary: "Run a command at each event from now on; replaces the hook of that name or command",
      body: { as: "json", schema: HookRequest },
      response: { as: "json", schema: Hook },
      handle: async ({ body }) => jsonReply(await hooks.add(body.value)),
    }),
    defineRoute("DELETE /v1/hooks/{name}", {
      summary: "Remove a hook, and stop its running command",
      response: { as: "json", schema: Ok },
      handle: async ({ params: { name } }) => {
        await hooks.remove(name);
        return jsonReply({ ok: true });
      },
    }),
  ];
}
