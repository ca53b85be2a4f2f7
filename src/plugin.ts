/// <reference types="node" preserve="true" />
/** What a plugin can import as `coterie/plugin`; see docs/guides/plugins.md. */
export { Type } from "typebox";
export type { Command } from "./cli/command.ts";
export type { CommandContext } from "./cli/context.ts";
export { clientFor } from "./api/client/client.ts";
export { jsonReply } from "./api/reply.ts";
export { defineRoute, type Route } from "./api/route.ts";
export { CoterieError } from "./core/errors.ts";
export type { Feature, FeatureContext, RunningFeature } from "./features/feature.ts";
export type { Plugin } from "./features/plugins.ts";
export type { Problem } from "./features/problem.ts";
export { getRegister, listRegisters, registerEntry } from "./crdt/register.ts";
