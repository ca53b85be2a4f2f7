/// <reference types="node" preserve="true" />
/** What a plugin can import as `coterie/plugin`; see docs/guides/plugins.md. */
import { withCheckedArguments as checked } from "./api/client/check-options.ts";
import * as client from "./api/client/client.ts";
import { functionOptions, noOptions } from "./api/client/option-table.ts";
import * as reply from "./api/reply.ts";
import * as route from "./api/route.ts";
import * as register from "./crdt/register.ts";
import type { PluginState } from "./features/framework/plugin-interface.ts";

export { Type } from "typebox";
export type { Command } from "./cli/command.ts";
export type { CommandContext } from "./cli/context.ts";
export type { Route } from "./api/route.ts";
export { CoterieError } from "./core/errors.ts";
export type {
  PluginContext as FeatureContext,
  PluginFeature as Feature,
  RunningPlugin as RunningFeature,
} from "./features/framework/plugin-interface.ts";
export type { Plugin } from "./features/framework/plugins.ts";
export type { Problem } from "./features/framework/problem.ts";

/** The same function, for the state that a plugin gets. */
type ForPlugins<Read> = Read extends (state: never, ...rest: infer Rest) => infer Result
  ? (state: PluginState, ...rest: Rest) => Result
  : never;

export const clientFor: typeof client.clientFor = checked(
  "clientFor",
  noOptions(2),
  client.clientFor,
);
export const jsonReply: typeof reply.jsonReply = checked(
  "jsonReply",
  noOptions(1),
  reply.jsonReply,
);
export const defineRoute: typeof route.defineRoute = checked(
  "defineRoute",
  functionOptions.defineRoute,
  route.defineRoute,
);
export const getRegister: ForPlugins<typeof register.getRegister> = checked(
  "getRegister",
  noOptions(3),
  register.getRegister as never,
);
export const listRegisters: ForPlugins<typeof register.listRegistersOfAnySize> = checked(
  "listRegisters",
  functionOptions.listRegisters,
  register.listRegistersOfAnySize as never,
);
export const registerEntry: typeof register.registerEntry = checked(
  "registerEntry",
  noOptions(2),
  register.registerEntry,
);
