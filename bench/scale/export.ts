/**
 * Imports a generated file into a daemon, exports it, imports that again, and exports a backup:
 * `npm run bench -- export [--entries 1000000] [--json]`. Needs Linux, for the peak memory of each process.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createWriteStream, readFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { endLine, headerLine, type Item, itemLine } from "../../src/features/data/export/format.ts";
import { coterieJson } from "../../harness/coterie-command.ts";
import { launchDaemon, program } from "../../harness/daemon-process.ts";
import {
  type Measurement,
  report,
  requireThat,
  withTemporaryFolder,
} from "../support/measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    entries: { type: "string", default: "1000000" },
    json: { type: "boolean", default: false },
  },
});
const entries = Number(values.entries);
const peakMiBMax = 512;

/** 80% registers, 10% items of one log, and 5% each of set elements and counters. */
function itemAt(index: number): Item {
  const key = `key/${String(index).padStart(12, "0")}`;
  const value = { kind: "text", bytes: Buffer.from(String(index).padStart(64, "v")) } as const;
  const share = index / entries;
  if (share < 0.8) return { type: "register", key, value };
  if (share < 0.9) return { type: "log", key: "log", value };
  if (share < 0.95) return { type: "set", key: "set", element: key };
  return { type: "counter", key, value: BigInt(index) };
}

function* generatedLines(): Generator<string> {
  yield headerLine({ network: "bench", node: "bench", atMs: 0 });
  for (let index = 0; index < entries; index++) yield itemLine("default", itemAt(index));
  yield endLine({ entries, leftOut: [] });
}

function peakMiB(status: string): number {
  return Math.round(Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]) / 1024);
}

/** Makes a command print its status as it exits. */
const printStatus = `data:text/javascript,import { readFileSync, writeSync } from "node:fs";
  process.on("exit", () => writeSync(2, readFileSync("/proc/self/status")));`;

async function runCommand(dataDir: string, words: readonly string[]) {
  const startedMs = performance.now();
  const line = ["--import", printStatus, program, "--json", "--data-dir", dataDir, ...words];
  const child = spawn(process.execPath, line);
  const [out, err, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, "close"),
  ]);
  requireThat(code === 0, `coterie ${words.join(" ")} succeeds: ${err}`);
  const seconds = Math.round((performance.now() - startedMs) / 100) / 10;
  return { result: JSON.parse(out), seconds, commandMiB: peakMiB(err) };
}

async function* measure(folder: string): AsyncGenerator<Measurement> {
  const [dataDir, generated] = [join(folder, "node"), join(folder, "generated.jsonl")];
  const [exported, backup] = [join(folder, "exported.jsonl"), join(folder, "node.backup")];
  await pipeline(generatedLines, createWriteStream(generated));
  await coterieJson(["config", "set", "state.quota", "8GiB"], { dataDir });
  const steps = [
    ["import", ["import", generated], "written"],
    ["export", ["export", exported], "entries"],
    ["import again", ["import", exported], "unchanged"],
    ["backup, for comparison", ["backup", backup], undefined],
    ["export of the backup", ["export", "--from-backup", backup, exported], "entries"],
  ] as const;
  for (const [name, words, counted] of steps) {
    const daemon = await launchDaemon({ dataDir }); // a new one, so that the peak is of this step
    try {
      const { result, ...details } = await runCommand(dataDir, words);
      if (counted) requireThat(result[counted] === entries, `${name} has all entries ${counted}`);
      const daemonMiB = peakMiB(readFileSync(`/proc/${daemon.pid}/status`, "utf8"));
      yield {
        what: `${name}: peak RSS with ${entries} entries`,
        wanted: peakMiBMax,
        value: Math.max(daemonMiB, details.commandMiB),
        unit: "MiB",
        details: { ...details, daemonMiB },
      };
    } finally {
      daemon.askToStop();
      await daemon.ended;
    }
  }
}

await withTemporaryFolder((folder) => report(measure(folder), values));
