import { Type } from "typebox";
import { eventStream, jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { Ok } from "../../../api/schema.ts";
import { CoterieError } from "../../../core/errors.ts";
import { limits } from "../../../core/limits.ts";
import { durabilityLimits } from "../../../durability/limits.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { replaceProxyVariables } from "../health/proxy-variables.ts";
import { keptVariables } from "./kept-variables.ts";
import { healthRoutes } from "../health/routes.ts";
import { NotedLosses } from "../../safety/losses/loss-schema.ts";
import { worstFirst } from "../../safety/losses/losses.ts";
import { leavingLosses, withNotes } from "../../safety/losses/own-losses.ts";
import { JoinAnswer, JoinProgress, JoinRequest, type Joins } from "../../framework/join-schema.ts";
import { adminLimits } from "./limits.ts";
import {
  ConfigReload,
  ConfigView,
  LogLevelName,
  LogLevelRequest,
  LogRecord,
  Shutdown,
  ShutdownQuery,
} from "./schema.ts";

const LogQuery = Type.Object(
  {
    level: Type.Optional(LogLevelName),
    follow: Type.Optional(Type.Boolean()),
    tail: Type.Optional(Type.Integer({ minimum: 0, maximum: limits.logRecordsKept })),
  },
  { additionalProperties: false },
);

export function adminRoutes(context: FeatureContext) {
  const { daemon } = context;
  const joins = (): Joins => {
    if (daemon.joins !== undefined) return daemon.joins;
    throw new CoterieError("BAD_RUNTIME", "this node runs inside another program", {
      hint: "stop that program, then run: coterie join",
    });
  };
  return [
    ...healthRoutes(context),
    defineRoute("POST /v1/shutdown", {
      summary: "Finish in-flight work, notify the other members, and stop; responds immediately",
      query: ShutdownQuery,
      response: { as: "json", schema: Ok },
      whileDraining: true,
      handle: async ({ query: { drainMs = adminLimits.shutdownDrainMs, restart = false } }) => {
        if (restart) await daemon.restart(drainMs);
        else daemon.shutdown(drainMs);
        return jsonReply({ ok: true });
      },
    }),
    defineRoute("GET /v1/shutdown", {
      summary: "List the work that a shutdown is still draining",
      response: { as: "json", schema: Shutdown },
      handle: () => jsonReply({ waitingFor: [...daemon.waitingFor()] }),
    }),
    defineRoute("POST /v1/join", {
      summary:
        "Join the network of a ticket; responds when the node is admitted, and then starts it again in that network",
      body: { as: "json", schema: JoinRequest },
      response: { as: "json", schema: JoinAnswer },
      handle: async ({ body, signal }) => jsonReply(await joins().start(body.value, signal)),
    }),
    defineRoute("GET /v1/join", {
      summary: "Get the progress of a join, and of copying the previous network's keys",
      response: { as: "json", schema: JoinProgress },
      handle: async () => jsonReply(await joins().progress()),
    }),
    defineRoute("GET /v1/losses", {
      summary:
        "List what the network would lose with this node; scans folders, and asks the members",
      response: { as: "json", schema: NotedLosses },
      handle: async ({ signal }) => {
        const withinMs = durabilityLimits.checkMs;
        const reports = await context.node.durability.check({ withinMs, signal });
        const losses = await Array.fromAsync(leavingLosses(context, reports, signal));
        return jsonReply(withNotes(worstFirst(losses), reports));
      },
    }),
    defineRoute("POST /v1/sleep", {
      summary:
        "Tell the other members that this machine is about to sleep, so that they show the node as offline until it wakes",
      response: { as: "json", schema: Ok },
      handle: async () => {
        await context.membership.prepareForSleep();
        return jsonReply({ ok: true });
      },
    }),
    defineRoute("GET /v1/config", {
      summary: "Get the effective configuration, with the origin of each value",
      response: { as: "json", schema: ConfigView },
      handle: () => jsonReply({ items: daemon.settings().items }),
    }),
    defineRoute("POST /v1/config/reload", {
      summary: "Reload the configuration file; returns the changes",
      response: { as: "json", schema: ConfigReload },
      handle: async () => jsonReply(await daemon.reloadConfig()),
    }),
    defineRoute("PUT /v1/proxy-variables", {
      summary:
        "Replace the daemon's HTTPS_PROXY, HTTP_PROXY, ALL_PROXY and NO_PROXY; other names are ignored",
      body: { as: "json", schema: Type.Record(Type.String(), Type.String({ maxLength: 32_000 })) },
      response: { as: "json", schema: Ok },
      handle: ({ body }) => {
        replaceProxyVariables(body.value);
        return jsonReply({ ok: true });
      },
    }),
    defineRoute("PUT /v1/variables", {
      summary:
        "Set the daemon's NODE_EXTRA_CA_CERTS, SBATCH_ACCOUNT, SBATCH_PARTITION or SLURM_CONF; other names are ignored",
      body: { as: "json", schema: Type.Record(Type.String(), Type.String({ maxLength: 32_000 })) },
      response: { as: "json", schema: Ok },
      handle: ({ body }) => {
        Object.assign(process.env, keptVariables(body.value));
        return jsonReply({ ok: true });
      },
    }),
    defineRoute("GET /v1/logs", {
      summary: "Get the latest log records, and with follow=true the following ones as they come",
      query: LogQuery,
      response: { as: "events", schema: LogRecord },
      handle: ({ query: { level, follow = false, tail = limits.logRecordsKept }, signal }) => {
        const options = level === undefined ? { follow, tail } : { level, follow, tail };
        const records = daemon.logs.read(options, signal);
        return eventStream(records, (record) => ({ data: JSON.stringify(record) }));
      },
    }),
    defineRoute("GET /v1/logs/level", {
      summary: "Get the log level",
      response: { as: "json", schema: LogLevelRequest },
      handle: () => jsonReply({ level: daemon.logs.level() }),
    }),
    defineRoute("PUT /v1/logs/level", {
      summary: "Set the log level until the daemon stops",
      body: { as: "json", schema: LogLevelRequest },
      response: { as: "json", schema: Ok },
      handle: ({ body }) => {
        daemon.logs.setLevel(body.value.level);
        return jsonReply({ ok: true });
      },
    }),
  ];
}
