/**
 * Gives commands real pipes as their standard streams, as in a shell. On Linux, opening `/dev/stdout` opens the stream anew: that
 * fails for the sockets that Node calls pipes, and truncates a file. The copying processes ignore SIGTERM, so that last words arrive.
 */
import type { ChildProcessWithoutNullStreams } from "node:child_process";
import type { Socket } from "node:net";
import { isWindows } from "../platform/os.ts";
import type { TreeOptions } from "../platform/processes/processes.ts";
import { supervise, type SupervisedTree } from "./supervisor.ts";

export type PipedTree = SupervisedTree & { readonly child: ChildProcessWithoutNullStreams };

/**
 * The pipeline lasts while background processes hold it open, so the exit code comes on descriptor 3. When we are gone their output
 * is discarded, instead of ending them with SIGPIPE. A hook gets the inode of its input, by which `coterie run` tells that from a pipeline.
 */
function pipelineScript(mergesOutput: boolean): string {
  const run = 'feed | run "$@" | copy';
  return `trap : TERM
feed() { PATH=$PATH:/bin:/usr/bin cat; }
copy() { trap '' TERM; feed || feed >/dev/null; }
mark() { [ -z "$COTERIE_HOOK" ] || export COTERIE_HOOK_INPUT="$(command -p ls -iL /dev/fd/0)"; }
run() { trap : TERM; mark; (exec "$@" 2>&${mergesOutput ? 1 : 4} 3>&- 4>&- 5>&-); echo $? >&3; }
exec 4>&2 2>/dev/null
${mergesOutput ? run : `{ { ${run} >&5; } 4>&1 | copy >&4; } 5>&1`}`;
}

/** As `supervise`. With `mergesOutput`, errors go to stdout as well, which keeps the order of all lines; not on Windows. */
export function superviseWithPipes(
  command: readonly string[],
  { mergesOutput, ...place }: Pick<TreeOptions, "cwd" | "env"> & { readonly mergesOutput: boolean },
): PipedTree {
  const words = ["/bin/sh", "-c", pipelineScript(mergesOutput), "coterie", ...command];
  const stdio = ["pipe", "pipe", "pipe"] as const;
  const started = isWindows // its pipes are real
    ? supervise(command, { ...place, stdio })
    : supervise(words, { ...place, stdio: [...stdio, "pipe"] });
  const child = started.child as PipedTree["child"];
  child.stdin.on("error", () => undefined); // it may end before it has read everything
  if (isWindows) return { ...started, child };
  const status = child.stdio[3] as Socket;
  const exitCode = new Promise<number>((resolve) => {
    status.once("data", (line) => resolve(Number(line)));
    status.once("end", () => resolve(started.exitCode)); // the shell was killed too
  }).finally(() => status.destroy());
  return { ...started, child, exitCode };
}

/**
 * Shell code for a descriptor that is a file. It puts a pipe in its place, and runs `copy` in the background from the pipe to the
 * file. Without a writable temporary folder, the file stays in place.
 */
export function pipeToFile(fd: 1 | 2, copy: string): string {
  return `if pipes=$(mktemp -d) && mkfifo "$pipes/pipe"; then
  (trap '' TERM XFSZ; { ${copy}; } <"$pipes/pipe" >&${fd} 2>/dev/null &)
  exec ${fd}>"$pipes/pipe"
  rm -r "$pipes"
fi`;
}
