/**
 * What happens when the reader of stdout leaves, as in `coterie … | head`. Exit code 0 must mean that a command has done its work, so a
 * command continues without output unless it is listed here.
 */
import { exitCodes } from "../core/errors.ts";
import { isBrokenPipe } from "../host/platform/os.ts";
import type { Command } from "./command.ts";
import { type Io, noteReaderGone } from "./output.ts";

/** That of a program which SIGPIPE has ended. */
export const closedOutputCode = 141;

/** These only print, possibly for ever, so their work is done when the reader has seen enough. */
const printing =
  /^(?:logs|top|members|(?:kv|doc) watch|kv export|event subscribe|log tail|jobs logs|share (?:cat|diag)|service connect|.+ ls)$/;
/** What these print is their work, and a part of it is no success. */
const cutShort = /^(?:backup|export|share export|ping)$/;

/** Returns the exit code with which the command ends at once, or undefined if it continues. */
function codeAfterClosedOutput(command: Command, builtIn: ReadonlySet<string>): number | undefined {
  if (command.outlivesReader) return undefined;
  const { path } = command;
  // Nothing is known about a plugin's command, which may print for ever.
  if (!builtIn.has(path.split(" ")[0]!) || printing.test(path) || command.opts()["watch"] === true)
    return exitCodes.ok;
  return cutShort.test(path) ? closedOutputCode : undefined;
}

/** Call it before the commands of plugins are added. A full disk under a redirected stdout is an error like any other. A daemon outlives its terminal. */
export function handleClosedOutput(io: Io, root: Command): void {
  const builtIn = new Set(root.commands.map((command) => command.name()));
  io.stderr.on("error", () => undefined); // there is nowhere left to report it
  io.stdout.on("error", (error: NodeJS.ErrnoException) => {
    noteReaderGone(io.stdout);
    const command = root.invocation?.command;
    if (isBrokenPipe(error.code)) {
      const code = command === undefined ? exitCodes.ok : codeAfterClosedOutput(command, builtIn);
      if (code !== undefined) process.exit(code);
    } else if (command?.outlivesReader !== true) {
      io.stderr.write(`coterie: cannot write the output: ${error.message}\n`);
      process.exit(exitCodes.error);
    }
  });
}
