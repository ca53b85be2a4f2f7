/**
 * Replays a recorded editing history (github.com/josephg/editing-traces) as a document, through real daemons and the typed
 * client: `npm run bench -- replay FILE.json.gz [--json] [--page N] [--restarts N]`. A history of several agents that typed at the same
 * time is replayed with one agent a daemon; with `--restarts`, through `TextBinding` and that many restarts. The exit code is 1 when a
 * daemon does not end with exactly the recorded text.
 */
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { replayAgents } from "./agents.ts";
import { replayWithRestarts } from "./restarts.ts";
import type { Report, Trace } from "./trace.ts";
import { replayTyping } from "./typing.ts";
import { wholeNumber } from "../../support/measurement.ts";
import { parseFlags } from "../../../scripts/flags.ts";

const { values, positionals } = parseFlags({
  allowPositionals: true,
  options: {
    json: { type: "boolean", default: false },
    page: { type: "string", default: "1000" },
    restarts: { type: "string" },
  },
});
const [file] = positionals;
if (file === undefined) {
  process.stderr.write(
    "usage: npm run bench -- replay FILE.json.gz [--json] [--page N] [--restarts N]\n",
  );
  process.exit(2);
}

const trace = JSON.parse(gunzipSync(readFileSync(file)).toString()) as Trace;

function replay(): Promise<Report> {
  if (values.restarts !== undefined)
    return replayWithRestarts(trace, wholeNumber("--restarts", values.restarts, 0));
  const isConcurrent = trace.txns[0]?.agent !== undefined;
  return isConcurrent ? replayAgents(trace) : replayTyping(trace, Number(values.page));
}

const report = await replay();

if (values.json) process.stdout.write(`${JSON.stringify(report)}\n`);
else {
  for (const [name, value] of Object.entries(report)) {
    process.stdout.write(`${name.padEnd(24)}${JSON.stringify(value)}\n`);
  }
}
process.exitCode = report.exact ? 0 : 1;
