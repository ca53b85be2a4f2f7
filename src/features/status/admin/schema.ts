/** Schemas of the administrative routes. */
import { type Static, Type } from "typebox";
import { adminLimits } from "./limits.ts";

export const ShutdownQuery = Type.Object(
  {
    drainMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: adminLimits.shutdownDrainMsMax,
        description: `drain timeout in ms, ${adminLimits.shutdownDrainMs} by default`,
      }),
    ),
    restart: Type.Optional(Type.Boolean({ description: "start the program again" })),
  },
  { additionalProperties: false },
);
export const Shutdown = Type.Object(
  {
    waitingFor: Type.Array(Type.String(), {
      description: "work being drained, such as `2 service connections`",
    }),
  },
  { title: "Shutdown" },
);

export const ConfigItemView = Type.Object(
  {
    key: Type.String(),
    value: Type.Unknown(),
    origin: Type.String({ description: "flag, the variable's name, the file's path, or default" }),
  },
  { title: "ConfigItem" },
);
export type ConfigItemView = Static<typeof ConfigItemView>;
export const ConfigView = Type.Object(
  { items: Type.Array(ConfigItemView) },
  { title: "ConfigView" },
);
export type ConfigView = Static<typeof ConfigView>;
export const ConfigReload = Type.Object(
  {
    changed: Type.Array(
      Type.Object({ key: Type.String(), from: Type.Unknown(), to: Type.Unknown() }),
    ),
    /** Changed keys that take effect only after a restart. */
    needRestart: Type.Array(Type.String()),
  },
  { title: "ConfigReload" },
);
export type ConfigReload = Static<typeof ConfigReload>;

export const LogLevelName = Type.Union([
  Type.Literal("error"),
  Type.Literal("warn"),
  Type.Literal("info"),
  Type.Literal("debug"),
  Type.Literal("trace"),
]);
export const LogRecord = Type.Object(
  {
    time: Type.Number({ description: "Unix ms" }),
    level: LogLevelName,
    component: Type.String(),
    message: Type.String(),
    fields: Type.Record(Type.String(), Type.Unknown()),
  },
  { title: "LogRecord" },
);
export type LogRecord = Static<typeof LogRecord>;
export const LogLevelRequest = Type.Object(
  { level: LogLevelName },
  { title: "LogLevelRequest", additionalProperties: false },
);
export type LogLevelRequest = Static<typeof LogLevelRequest>;
