/** The part of a job's start script that sends the output to the files `stdout` and `stderr` of its folder. */
import { pipeToFile } from "../../../../host/process/pipes.ts";
import type { JobToRun } from "./executor.ts";

/** In the job's folder, `copying.1` and `copying.2` exist until these streams are on disk. */
export const copyingPrefix = "copying.";

function copyOutput(fd: 1 | 2): string {
  const marker = `"$0/${copyingPrefix}${fd}"`;
  return `: >${marker}
${pipeToFile(fd, `nice -n 19 cat; rm ${marker}`)}
[ -p /dev/fd/${fd} ] || rm ${marker}`;
}

/** For a script that is started by `scriptWords`. It leaves the command in `$@`. */
export const outputScript = `exec >"$0/stdout" 2>"$0/stderr" || exit
ulimit -f "$1"
shift
${copyOutput(1)}
${copyOutput(2)}`;

/** The words before the command. `$0` is the job's folder. */
export function scriptWords(script: string, job: Pick<JobToRun, "folder" | "diskBytes">): string[] {
  return ["sh", "-c", script, job.folder, String(Math.ceil(job.diskBytes / 512))];
}
