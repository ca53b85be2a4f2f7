/** Measures what the daemons and the client use during one piece of work. */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { peakRssMiBOf, resetPeakRss, usedCpuSeconds } from "../../support/process-usage.ts";

export type Usage = { readonly cpuSeconds: number; readonly rssMiB: number };

export type Cost = {
  readonly daemon: Usage;
  /** The highest figures among the other members. */
  readonly member: Usage | undefined;
  readonly client: Usage;
  /** The longest of any daemon, or 0 if none was over 20 ms. */
  readonly stallMs: number;
};

type Processes = readonly { readonly pid: number }[];

const quietMs = 100;
const quietTriesMax = 100;

/** Returns the command that runs a daemon or a command with the probe. */
export function probed(folder: string): string[] {
  const probe = JSON.stringify(join(import.meta.dirname, "probe.cjs"));
  return ["env", `NODE_OPTIONS=--require ${probe}`, `COTERIE_PROBE_FOLDER=${folder}`];
}

/**
 * The cost includes what the daemons do in the background afterwards, and all of a daemon that `work` adds to `daemons`. The client is
 * the commands that `work` ran, or else this process, of whose RSS only the rise counts.
 */
export async function measure(
  folder: string,
  daemons: Processes,
  work: () => Promise<void>,
): Promise<Cost> {
  await untilQuiet(daemons);
  globalThis.gc?.();
  for (const name of ["commands", ...daemons.map(({ pid }) => `${pid}.stalls`)])
    rmSync(join(folder, name), { force: true });
  for (const { pid } of [process, ...daemons]) resetPeakRss(pid);
  const before = new Map([process, ...daemons].map(({ pid }) => [pid, usedCpuSeconds(pid)]));
  const usageOf = ({ pid }: Processes[number]): Usage => ({
    cpuSeconds: usedCpuSeconds(pid) - (before.get(pid) ?? 0),
    rssMiB: peakRssMiBOf(pid),
  });
  const ownRssMiB = peakRssMiBOf(process.pid);
  await work();
  const own = usageOf(process);
  const ownRise = { ...own, rssMiB: Math.max(0, own.rssMiB - ownRssMiB) };
  await untilQuiet(daemons);
  const [daemon, ...members] = daemons.map(usageOf);
  const commands = notesIn<Usage>(join(folder, "commands"));
  const stalls = daemons.flatMap(({ pid }) => {
    const all = notesIn<number>(join(folder, `${pid}.stalls`));
    return before.has(pid) ? all : all.slice(1); // The first tick follows the loading of the program.
  });
  return {
    daemon: daemon!,
    member: members.length === 0 ? undefined : combined(members, Math.max),
    client: commands.length === 0 ? ownRise : combined(commands, (a, b) => a + b),
    stallMs: Math.max(0, ...stalls),
  };
}

function combined(usages: readonly Usage[], cpuOf: (a: number, b: number) => number): Usage {
  return usages.reduce((a, b) => ({
    cpuSeconds: cpuOf(a.cpuSeconds, b.cpuSeconds),
    rssMiB: Math.max(a.rssMiB, b.rssMiB),
  }));
}

function notesIn<Note>(file: string): Note[] {
  if (!existsSync(file)) return [];
  const lines = readFileSync(file, "utf8").split("\n").slice(0, -1);
  return lines.map((line) => JSON.parse(line) as Note);
}

/** Waits for a moment in which the daemons hardly work. A thread that waits for a core has work, although it uses no CPU time. */
async function untilQuiet(daemons: Processes): Promise<void> {
  const used = (): number => daemons.reduce((sum, { pid }) => sum + usedCpuSeconds(pid), 0);
  for (let tries = 0; tries < quietTriesMax; tries++) {
    const before = used();
    await sleep(quietMs);
    if (used() - before < 0.015 && !daemons.some(({ pid }) => isRunnable(pid))) return;
  }
}

function isRunnable(pid: number): boolean {
  return /\) [RD]/.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
}
