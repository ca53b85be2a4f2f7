/**
 * Deletes a long log and a large set, and then lists and undoes that: `npm run bench -- undo [--items 1000000] [--json]`. Each step has a
 * new daemon, so that its peak memory is its own. A stall is the longest answer to a small request meanwhile. Needs Linux.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { valueBody } from "../../src/api/client/client.ts";
import type { Client } from "../../src/client/client.ts";
import { NodeClient } from "../../src/client/node-client.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { launchDaemon } from "../../harness/daemon-process.ts";
import {
  type Measurement,
  report,
  requireThat,
  withTemporaryFolder,
} from "../support/measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    items: { type: "string", default: "1000000" },
    json: { type: "boolean", default: false },
  },
});
const items = Number(values.items);
const elements = items / 10;
const atOnce = 1_000;
const ns = "default";

const slice = (from: number, text: (at: number) => string): string[] =>
  Array.from({ length: atOnce }, (_, at) => text(from + at));

async function fill(client: Client): Promise<void> {
  const node = new NodeClient(client);
  for (let from = 0; from < items; from += atOnce) {
    const lines = slice(from, (at) => `sold a coffee to customer ${at % 500}`).join("\n");
    const body = valueBody({ kind: "text", bytes: Buffer.from(lines) });
    await client.request("POST /v1/log/{ns}/{key}/lines", { ns, key: "sales", ...body });
  }
  await node.deleteLog(ns, "sales");
  for (const change of ["addToSet", "removeFromSet"] as const)
    for (let from = 0; from < elements; from += atOnce)
      await node[change](ns, "tags", slice(from, String));
}

/** Resolves with the longest time that a request took until the work had ended. */
async function longestStallMs(client: Client, work: Promise<unknown>): Promise<number> {
  const ended = work.then(() => true);
  let longestMs = 0;
  while (!(await Promise.race([ended, sleep(5, false)]))) {
    const startedMs = performance.now();
    await client.request("GET /v1/kv/{ns}", { ns });
    longestMs = Math.max(longestMs, performance.now() - startedMs);
  }
  return Math.round(longestMs);
}

async function* measure(folder: string): AsyncGenerator<Measurement> {
  const dataDir = join(folder, "node");
  const steps = [
    ["", ""],
    ["log history sales", `${items.toLocaleString("en")} items`],
    ["log undo sales", `restored sales: ${items.toLocaleString("en")} items`],
    ["log undo sales", "nothing to undo"],
    ["set undo tags --since 1h", `restored tags: ${elements.toLocaleString("en")} elements`],
  ] as const;
  for (const [line, wanted] of steps) {
    const daemon = await launchDaemon({ dataDir });
    try {
      if (line === "") {
        await fill(daemon.client);
        continue;
      }
      await daemon.client.request("GET /v1/kv/{ns}", { ns });
      const startedMs = performance.now();
      const command = coterie(line.split(" "), { dataDir });
      const stallMs = await longestStallMs(daemon.client, command);
      const seconds = Math.round((performance.now() - startedMs) / 100) / 10;
      const { out, err } = await command;
      requireThat(out.includes(wanted), `${line} prints "${wanted}": ${out}${err}`);
      const status = readFileSync(`/proc/${daemon.pid}/status`, "utf8");
      const peakMiB = Math.round(Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]) / 1024);
      const what = `${line} (${wanted})`;
      yield {
        what: `${what}: peak RSS`,
        wanted: 300,
        value: peakMiB,
        unit: "MiB",
        details: { seconds },
      };
      yield {
        what: `${what}: longest stall`,
        wanted: 300,
        value: stallMs,
        unit: "ms",
        details: {},
      };
    } finally {
      daemon.askToStop();
      await daemon.ended;
    }
  }
}

await withTemporaryFolder((folder) => report(measure(folder), values));
