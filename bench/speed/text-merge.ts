/**
 * `doc edit` after a search and replace on every line, while somebody else has edited the document: `npm run bench -- text-merge`.
 * The CPU time is that of the daemon and the command together. Meanwhile, the daemon is asked for its status again and again.
 */
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { median } from "../../src/core/percentile.ts";
import { type DaemonProcess, launchDaemon, program } from "../../harness/daemon-process.ts";
import {
  type Measurement,
  report,
  requireThat,
  rounded,
  withTemporaryFolder,
} from "../support/measurement.ts";
import { usedCpuSeconds } from "../support/process-usage.ts";

const rounds = 5;
const statusEveryMs = 50;
/** The last is close to a document's limit. */
const sizes = [1_000, 10_000, 160_000];

type Cost = { readonly daemonMs: number; readonly commandMs: number; readonly statusMs: number };

/** The CPU time of the children that this process has waited for. */
function childrenCpuMs(): number {
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ")[1]!.split(" ");
  return 10 * (Number(fields[13]) + Number(fields[14]));
}

async function mergeOnce(
  daemon: DaemonProcess,
  folder: string,
  key: string,
  lines: number,
): Promise<Cost> {
  const file = join(folder, `${key}.txt`);
  const words = [program, "doc", "edit", key, file, "--data-dir", join(folder, "data")];
  const exchange = (): Promise<unknown> => promisify(execFile)(process.execPath, words);
  const base = Array.from({ length: lines }, (_, row) => `row ${row}: colour is red\n`).join("");
  const theirs = base
    .replace("200: colour is red", "200: colour is BLUE")
    .replace(/row 300:.*\n/, "");
  writeFileSync(file, base);
  await exchange();
  const json = { base, text: theirs };
  await daemon.client.request("POST /v1/doc/{ns}/{key}/merge", { ns: "default", key, json });
  writeFileSync(file, base.replaceAll("colour", "shade"));

  const [daemonBefore, commandBefore] = [usedCpuSeconds(daemon.pid), childrenCpuMs()];
  const ended = exchange().then(() => true);
  let statusMs = 0;
  while (!(await Promise.race([ended, sleep(statusEveryMs, false)]))) {
    const askedAt = performance.now();
    await daemon.client.request("GET /v1/status");
    statusMs = Math.max(statusMs, performance.now() - askedAt);
  }
  const daemonMs = 1_000 * (usedCpuSeconds(daemon.pid) - daemonBefore);
  requireThat(
    readFileSync(file, "utf8") === theirs.replaceAll("colour", "shade"),
    "both edits merge",
  );
  return { daemonMs, commandMs: childrenCpuMs() - commandBefore, statusMs };
}

async function* measure(daemon: DaemonProcess, folder: string): AsyncGenerator<Measurement> {
  const results: Cost[] = [];
  for (const lines of sizes) {
    const costs: Cost[] = [];
    for (let round = 0; round < (lines === sizes.at(-1) ? 1 : rounds); round++)
      costs.push(await mergeOnce(daemon, folder, `${lines}-${round}`, lines));
    const cost = {
      daemonMs: rounded(median(costs.map(({ daemonMs }) => daemonMs))),
      commandMs: rounded(median(costs.map(({ commandMs }) => commandMs))),
      statusMs: rounded(Math.max(...costs.map(({ statusMs }) => statusMs))),
    };
    results.push(cost);
    const value = cost.daemonMs + cost.commandMs;
    const wanted = Math.max(2_000, lines / 5);
    yield { what: `CPU time for ${lines} lines`, wanted, value, unit: "ms", details: cost };
  }
  const value = rounded(results[1]!.daemonMs / results[0]!.daemonMs);
  const what = "the daemon's CPU time for 10,000 lines, against 1,000";
  yield { what, wanted: 15, value, unit: "times", details: {} };
}

await withTemporaryFolder(async (folder) => {
  const daemon = await launchDaemon({ dataDir: join(folder, "data") });
  await using stack = new AsyncDisposableStack();
  stack.defer(() => daemon.kill());
  await report(measure(daemon, folder), { json: false });
});
