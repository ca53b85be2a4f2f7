/** Lets a stored command run Coterie without naming a Node, which upgrades and version managers delete. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { lastingPath } from "../platform/autostart/lasting-path.ts";
import { nodeProgram } from "../platform/node-program.ts";
import { installation } from "../system.ts";

const pathOf = (file: string): string => lastingPath(join(installation.folder, file));
/** The archives and the Debian package have a Node, and a shell script or batch file that starts it. */
const hasOwnNode = existsSync(pathOf("libexec"));

/** The `coterie` command of this installation. */
export const launcher = pathOf(hasOwnNode ? "bin/coterie" : "bin/coterie.js");

/** Makes a command that begins with the launcher run on this Node. The one on the `PATH` may be missing or too old. */
export function onThisNode(command: readonly string[]): readonly string[] {
  if (command[0] !== launcher) return command;
  return [nodeProgram(), hasOwnNode ? pathOf("libexec/coterie") : launcher, ...command.slice(1)];
}
