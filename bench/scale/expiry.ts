/** `npm run bench -- expiry [--keys 100000] [--lead 120] [--kill-author]`: many keys expire at one moment among five daemons. */
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../src/core/percentile.ts";
import type { DaemonProcess } from "../../harness/daemon-process.ts";
import { call } from "../support/http.ts";
import { formGroup, untilEach } from "../support/daemon-group.ts";
import {
  type Measurement,
  report,
  requireThat,
  rounded,
  withTemporaryFolder,
} from "../support/measurement.ts";
import { withOwnLoopback } from "../support/own-loopback.ts";
import { timed } from "../support/runs.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    keys: { type: "string", default: "100000" },
    /** The seconds that the keys have to reach all members. */
    lead: { type: "string", default: "120" },
    "kill-author": { type: "boolean", default: false },
    json: { type: "boolean", default: false },
  },
});
const keys = Number(values.keys);
const ns = "cache";

/** Overdue values count until they are deleted. */
async function storedValues({ client }: DaemonProcess): Promise<number> {
  const { state } = await client.request("GET /v1/status");
  return state.namespaces.find(({ name }) => name === ns)?.values ?? 0;
}

async function deletionsBy({ info: { socketPath } }: DaemonProcess): Promise<number> {
  const metrics = await call({ socketPath }, "GET /v1/metrics");
  return Number(/^coterie_kv_expired_total (\d+)/m.exec(metrics)?.[1] ?? 0);
}

async function* measure(folder: string): AsyncGenerator<Measurement> {
  await using stack = new AsyncDisposableStack();
  const group = await formGroup(folder, stack, 5);
  const expiresAt = Date.now() + 1_000 * Number(values.lead);
  const ops = Array.from({ length: keys }, (_, at) => ({ key: `k${at}`, value: "v", expiresAt }));
  while (ops.length > 0)
    await group[0]?.client.request("POST /v1/kv/{ns}", { ns, json: { ops: ops.splice(0, 1_000) } });
  await untilEach(group, "all have the keys", async (each) => (await storedValues(each)) === keys);
  requireThat(Date.now() < expiresAt, "the keys arrive before they expire; raise --lead");
  if (values["kill-author"]) await group.shift()?.kill();
  await sleep(expiresAt - Date.now());
  const answersMs: number[] = [];
  await untilEach(group, "all keys are deleted", async (each) => {
    for (const { client } of group)
      answersMs.push(await timed(() => client.request("GET /v1/status")));
    return (await storedValues(each)) === 0;
  });
  const seconds = rounded((Date.now() - expiresAt) / 1_000);
  yield {
    what: "the slowest status meanwhile",
    wanted: 2_000,
    value: Math.round(Math.max(...answersMs)),
    unit: "ms",
    details: { answers: answersMs.length, "median ms": rounded(median(answersMs)) },
  };
  const counts = await Promise.all(group.map(deletionsBy));
  const value = counts.reduce((sum, count) => sum + count) / keys;
  requireThat(value >= 1, "each deletion is counted");
  yield { what: "deletions per key", wanted: 1.5, value, unit: "times", details: { seconds } };
}

const exitCode = withOwnLoopback();
if (exitCode === undefined) await withTemporaryFolder((folder) => report(measure(folder), values));
else process.exitCode = exitCode;
