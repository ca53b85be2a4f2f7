/** A synchronized folder on two connected daemons. Each time ends when the second directory has the files. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../../src/core/percentile.ts";
import { ifPresent } from "../../../src/host/files.ts";
import { rssMiBOf } from "../../support/process-usage.ts";
import { timed, writeRandomFile } from "../../support/runs.ts";
import type { Comparison, Measure, Row } from "../../support/comparison.ts";
import { coteriePair, type Pair, syncthingPair, until, untilAll } from "./folder-pairs.ts";
import { idleCpuSeconds } from "./groups.ts";

type Work = (pair: Pair, from: string, to: string) => Promise<number[]>;

const GiB = 2 ** 30;

function measure(work: Work, start: typeof syncthingPair): Measure {
  return async (folder, stack) => {
    const [from, to] = [join(folder, "from"), join(folder, "to")];
    for (const path of [from, to]) fs.mkdirSync(path);
    return work(await start(folder, stack), from, to);
  };
}

function comparison(title: string, rows: readonly Row[], work: Work): Comparison {
  const [ours, theirs] = [measure(work, coteriePair), measure(work, syncthingPair)];
  return { name: title, peer: "Syncthing", needs: ["syncthing", "syncthing"], rows, ours, theirs };
}

/** Files of 2 KiB, a hundred in each directory. */
export function plant(root: string, count: number): string[] {
  const paths = Array.from({ length: count }, (_, at) => `d${Math.floor(at / 100)}/f${at}.dat`);
  for (const path of paths) {
    fs.mkdirSync(dirname(join(root, path)), { recursive: true });
    fs.writeFileSync(join(root, path), randomBytes(2_048));
  }
  return paths;
}

async function secondsOf(...steps: (() => Promise<unknown>)[]): Promise<number> {
  const ms = await timed(async () => {
    for (const step of steps) await step();
  });
  return ms / 1_000;
}

function firstSyncSeconds(
  pair: Pair,
  from: string,
  to: string,
  paths: readonly string[],
): Promise<number> {
  execFileSync("sync");
  return secondsOf(
    () => pair.share(from, to),
    () => untilAll(to, paths),
  );
}

async function rest(pair: Pair): Promise<void> {
  await sleep(3_000);
  await until("both are idle", () => pair.isIdle(), 500);
  execFileSync("sync");
}

const time = (what: string): Row => ({ what, unit: "s" });

const smallFiles = comparison(
  "small-files",
  [time("First sync of 10,000 files of 2 KiB"), { what: "1,000 renames", unit: "s" }],
  async (pair, from, to) => {
    const paths = plant(from, 10_000);
    const first = await firstSyncSeconds(pair, from, to, paths);
    await rest(pair);
    const old = paths.filter((_path, at) => at % 10 === 0);
    const renamed = old.map((path) => `${path}.renamed`);
    for (const path of old) fs.renameSync(join(from, path), join(from, `${path}.renamed`));
    const arrived = [() => untilAll(to, renamed), () => untilAll(to, old, false)];
    return [first, await secondsOf(() => pair.scan(), ...arrived)];
  },
);

function byteAt(path: string, replacement?: number): number {
  const file = fs.openSync(path, replacement === undefined ? "r" : "r+");
  const byte = Uint8Array.of(replacement ?? 0);
  if (replacement === undefined) fs.readSync(file, byte, 0, 1, GiB / 2);
  else fs.writeSync(file, byte, 0, 1, GiB / 2);
  fs.closeSync(file);
  return byte[0]!;
}

const largeFile = comparison(
  "large-file",
  [time("First sync of 1 GiB"), time("One changed byte in 1 GiB")],
  async (pair, from, to) => {
    writeRandomFile(join(from, "large"), 1_024);
    const first = await firstSyncSeconds(pair, from, to, ["large"]);
    await rest(pair);
    const byte = byteAt(join(from, "large"), byteAt(join(from, "large")) ^ 1);
    // Syncthing removes the old file before it renames the new one
    const hasArrived = (): boolean => ifPresent(() => byteAt(join(to, "large")) === byte, false);
    return [
      first,
      await secondsOf(
        () => pair.scan(),
        () => until("the byte arrives", hasArrived),
      ),
    ];
  },
);

const manyFiles = comparison(
  "many-files",
  [
    { what: "First sync of 100,000 files of 2 KiB", unit: "s" },
    time("Idle CPU per minute with 100,000 files"),
    { what: "RSS then", unit: "MiB" },
  ],
  async (pair, from, to) => {
    const paths = plant(from, 100_000);
    const first = await firstSyncSeconds(pair, from, to, paths);
    await rest(pair);
    await sleep(60_000);
    const cpu = await idleCpuSeconds(pair.pids());
    return [first, ...cpu, Math.max(...pair.pids().map((pid) => rssMiBOf(pid)))];
  },
);

/** The median time until a save of `note.md`, which both directories have, arrives. */
async function saveSeconds(pair: Pair, from: string, to: string): Promise<number> {
  const seconds: number[] = [];
  for (const text of ["one", "two", "three"]) {
    await rest(pair);
    fs.writeFileSync(join(from, "note.md"), text);
    const read = (): string => ifPresent(() => fs.readFileSync(join(to, "note.md"), "utf8"), "");
    seconds.push(await secondsOf(() => until("the note arrives", () => read() === text)));
  }
  return median(seconds);
}

function saving(title: string, what: string, delayS: number): Comparison {
  return comparison(title, [{ what, unit: "s" }], async (pair, from, to) => {
    fs.writeFileSync(join(from, "note.md"), "");
    await pair.share(from, to, delayS);
    await untilAll(to, ["note.md"]);
    return [await saveSeconds(pair, from, to)];
  });
}

export const folders: readonly Comparison[] = [
  smallFiles,
  largeFile,
  manyFiles,
  saving("save", "From saving a file until it arrives", 10),
  saving("quick-save", "The same, with Syncthing's shortest watcher delay", 1),
];
