/** The steps of the benchmark, in their order. Each can run alone after the upload. */
import { execFileSync } from "node:child_process";
import { hash, randomBytes } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until, untilAll } from "../parts/folder-pairs.ts";
import { filesOf, requireEqualTrees } from "../parts/tree/copies.ts";
import { type Cost, costOf, untilAtRest } from "../parts/tree/cost.ts";
import { requireThat } from "../../support/measurement.ts";
import { loopbackBytesOf } from "../../support/process-usage.ts";
import type { Counters, Machines } from "./machines.ts";

export type Trial = {
  readonly machines: Machines;
  /** The directories of the first and of the new laptop. */
  readonly from: string;
  readonly to: string;
  /** The directory that is renamed. */
  readonly renamed: string;
  /** Call it before the server's peak RSS is reset. */
  notePeakRss(): void;
};

/** By what they measure, with the unit. */
export type Figures = Record<string, number | undefined>;

export const saveFigures = {
  traffic: "traffic beyond the file, KiB",
  cpu: "CPU ms",
} as const;

const saves = 10;
const saveBytes = 64 * 1_024;
/** The time between a save's transfer and the next save, so that no two share a commit or an index update. */
const savePauseMs = 1_500;
const rewrites = 10;

const trafficBytes = (): number => loopbackBytesOf(process.pid);
const mebibytes = (bytes: number): number => bytes / 2 ** 20;

async function measure(
  { machines, notePeakRss }: Trial,
  work: () => Promise<unknown>,
  probed: readonly number[] = [],
): Promise<Cost & Partial<Counters> & { readonly trafficBytes: number }> {
  const before = await machines.counters?.();
  const beforeBytes = trafficBytes();
  notePeakRss();
  const cost = await costOf(machines, work, probed);
  const used = { ...cost, trafficBytes: trafficBytes() - beforeBytes };
  const after = await machines.counters?.();
  if (before === undefined || after === undefined) return used;
  return {
    ...used,
    blockBytes: after.blockBytes - before.blockBytes,
    checkpoints: after.checkpoints - before.checkpoints,
  };
}

/** Divides the space that is allocated on the server by the sum of the files' sizes. */
function diskRatio({ machines, from }: Trial): number {
  const used = Number.parseInt(execFileSync("du", ["-sB1", machines.storage]).toString());
  return used / filesOf(from).reduce((sum, path) => sum + fs.statSync(join(from, path)).size, 0);
}

async function upload(trial: Trial): Promise<Figures> {
  const files = filesOf(trial.from).length;
  const cost = await measure(trial, () => trial.machines.upload(trial.from, files));
  requireThat(cost.blockBytes !== 0, "the laptop counts the blocks that it sends");
  return {
    "CPU s": cost.cpuSeconds,
    seconds: cost.seconds,
    "traffic, MiB": mebibytes(cost.trafficBytes),
    "server's disk ÷ live data": diskRatio(trial),
  };
}

/** Watches the traffic, since asking either program would cost about as much as the save. */
async function saveOnce({ from }: Trial): Promise<void> {
  const beforeBytes = trafficBytes();
  fs.writeFileSync(join(from, "note.dat"), randomBytes(saveBytes));
  await until("the save is sent", () => trafficBytes() - beforeBytes >= saveBytes);
  await sleep(savePauseMs);
}

async function save(trial: Trial): Promise<Figures> {
  const { machines } = trial;
  await saveOnce(trial);
  await untilAtRest(machines);
  const before = await machines.storedSaves(saveBytes);
  const cost = await measure(trial, async () => {
    for (let count = 0; count < saves; count++) await saveOnce(trial);
  });
  const stored = (await machines.storedSaves(saveBytes)) - before;
  requireThat(stored >= saves, "each save has reached the server");
  return {
    [saveFigures.traffic]: (cost.trafficBytes / saves - saveBytes) / 1_024,
    [saveFigures.cpu]: (1_000 * cost.cpuSeconds) / saves,
  };
}

async function rename(trial: Trial): Promise<Figures> {
  const { from, machines, renamed } = trial;
  const files = filesOf(join(from, renamed)).length;
  const cost = await measure(trial, () => {
    fs.renameSync(join(from, renamed), join(from, "renamed"));
    return machines.sync();
  });
  return {
    files,
    "traffic, MiB": mebibytes(cost.trafficBytes),
    "bytes of blocks uploaded": cost.blockBytes,
    "CPU s": cost.cpuSeconds,
  };
}

async function access(trial: Trial): Promise<Figures> {
  const { machines } = trial;
  const figures: Figures = {};
  for (const verb of machines.changeAccess ? (["allow", "deny"] as const) : []) {
    const cost = await measure(trial, () => machines.changeAccess!(verb), [0]);
    figures[`${verb}, seconds`] = cost.seconds;
    figures[`${verb}, CPU s`] = cost.cpuSeconds;
    figures[`${verb}, traffic, MiB`] = mebibytes(cost.trafficBytes);
    figures[`${verb}, checkpoints`] = cost.checkpoints;
    figures[`${verb}, slowest answer of the laptop's API, ms`] = cost.stallMs;
  }
  return figures;
}

/** Each round picks its files anew, all over the tree. A new first line changes every block of a file. */
function rewriteTenth(from: string, round: number): void {
  const isPicked = (path: string): boolean =>
    hash("sha256", `${round} ${path}`, "buffer").readUInt32BE() % 10 === 0;
  for (const path of filesOf(from).filter(isPicked)) {
    const file = join(from, path);
    fs.writeFileSync(file, Buffer.concat([Buffer.from(`${round}\n`), fs.readFileSync(file)]));
  }
}

async function rewrite(trial: Trial): Promise<Figures> {
  const ratios: number[] = [];
  const cost = await measure(trial, async () => {
    for (let round = 0; round < rewrites; round++) {
      rewriteTenth(trial.from, round);
      await trial.machines.sync();
      ratios.push(diskRatio(trial));
    }
  });
  return {
    "server's disk ÷ live data, at the end": diskRatio(trial),
    "server's disk ÷ live data, after the worst round": Math.max(...ratios),
    "CPU s": cost.cpuSeconds,
    "traffic, MiB": mebibytes(cost.trafficBytes),
    checkpoints: cost.checkpoints,
  };
}

async function fill(trial: Trial): Promise<Figures> {
  const { from, machines, to } = trial;
  const paths = filesOf(from);
  await machines.replaceLaptop();
  fs.mkdirSync(to);
  const cost = await measure(trial, async () => {
    await machines.join(to);
    await untilAll(to, paths);
  });
  await requireEqualTrees(from, to);
  return {
    "CPU s": cost.cpuSeconds,
    seconds: cost.seconds,
    "traffic, MiB": mebibytes(cost.trafficBytes),
  };
}

/** The fill comes last, so that comparing the trees checks all earlier steps too. */
export const steps = { upload, save, rename, access, rewrite, fill } as const;

export type StepName = keyof typeof steps;
