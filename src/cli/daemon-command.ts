import { resolve } from "node:path";
import type { CommandSettings } from "../api/command-settings.ts";
import type { CommandContext } from "./context.ts";
import { isPath } from "../host/platform/files/file-names.ts";

/** A command that the daemon is to run as this shell would: in this folder and with this PATH. */
export function commandForDaemon(
  { io, options: { timeout } }: CommandContext,
  [program = "", ...words]: readonly string[],
): CommandSettings {
  const path = io.env["PATH"];
  return {
    command: [isPath(program) ? resolve(program) : program, ...words],
    folder: process.cwd(),
    ...(path === undefined ? {} : { path }),
    ...(timeout === undefined ? {} : { timeoutMs: timeout }),
  };
}
