import { quote } from "../../../src/cli/next-steps.ts";
import {
  logEndBytes,
  logFileBytesMax,
  readLogEnd,
  truncationNote,
} from "../../../src/host/observability/log-file.ts";
import { pipeToFile } from "../../../src/host/process/pipes.ts";
import { logPath } from "./launch.ts";
import { firstPartPath } from "../record/history-file.ts";
import type { NodeRecord } from "../record/schema.ts";

const lineCharsMax = 300;
const stackLinesMax = 300;

/** The last 64 KiB that the node has logged. */
export function logEnd({ dataDir }: Pick<NodeRecord, "dataDir">): string {
  return readLogEnd(logPath(dataDir));
}

const faultMark = /^(?:=== testnet \S+ |\{.*"component":"testnet","message":")fault .*\n/gm;

/** Removes the lines that `scenario/log-marks.ts` has added, which are not the program's words. */
export function withoutMarks(log: string): string {
  return log.replaceAll(faultMark, "");
}

/** What a program says last often explains why it has ended. Empty if it has said nothing. */
export function lastLogLine(node: Pick<NodeRecord, "dataDir">): string {
  return (withoutMarks(logEnd(node)).trimEnd().split("\n").at(-1) ?? "").slice(0, lineCharsMax);
}

/** How Go, Rust, Python, Node.js and Java begin the line that names a fatal error. */
const errorLine = /^(?:panic: |fatal error: |thread .* panicked|Exception in |[\w.]*Error\b)/;

/** As `lastLogLine`, but prefers the error to the stack trace that follows it. */
export function lastWords(node: Pick<NodeRecord, "dataDir">): string {
  const lines = logEnd(node).split("\n").slice(-stackLinesMax);
  return lines.findLast((line) => errorLine.test(line)) ?? lastLogLine(node);
}

/**
 * Shell code that does for a program's output what `limitLogFile` does for a daemon's: `cat` fails at the file size limit, the log is
 * truncated, and `cat` starts again. The write that hit the limit is lost. With `fd` 2, stdout stays as it is.
 */
export function limitedLogScript({ dataDir }: Pick<NodeRecord, "dataDir">, fd: 1 | 2 = 1): string {
  const log = quote(logPath(dataDir));
  const first = quote(firstPartPath(logPath(dataDir)));
  const copy = `until (ulimit -f ${logFileBytesMax / 512}; exec cat) || [ $? != 1 ]; do
    [ -e ${first} ] || cp ${log} ${first}
    end=$(tail -c ${logEndBytes} ${log})
    printf '%s\\n' ${quote(truncationNote)} "$end" >${log}
  done`;
  return fd === 2 ? pipeToFile(2, copy) : `${pipeToFile(1, copy)}\nexec 2>&1`;
}
