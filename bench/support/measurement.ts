/** What the measuring scripts share: measurements against a promise, their report, and testnets. */
import { mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, loadavg, tmpdir } from "node:os";
import { join } from "node:path";
import { CommandContext } from "../../src/cli/context.ts";
import { processIo } from "../../src/cli/output.ts";
import { TemporaryTestnet } from "../../testnet/run/steps/temporary-testnet.ts";

const script = join(import.meta.dirname, "../../bin/coterie.js");

/** A measured value and what was promised. */
export type Measurement = {
  readonly what: string;
  /** In `unit`; the value is to be at most this. */
  readonly wanted: number;
  readonly value: number;
  readonly unit:
    | "ms"
    | "MiB"
    | "times"
    | "files"
    | "faults"
    | "jobs"
    | "MB"
    | "MB a day"
    | "MB more"
    | "% more"
    | "%";
  /** What else was seen. */
  readonly details: Readonly<Record<string, number>>;
};

function isMet({ value, wanted }: Measurement): boolean {
  return value <= wanted;
}

/** Prints each measurement as it comes, or all of them as JSON. Sets exit code 1 if one is over its limit. */
export async function report(
  measurements: AsyncIterable<Measurement>,
  { json, seed }: { readonly json: boolean; readonly seed?: number },
): Promise<void> {
  const machine = {
    node: process.versions.node,
    cores: availableParallelism(),
    /** Average of one minute, before the measurement. */
    load: rounded(loadavg()[0] ?? 0),
    ...(seed === undefined ? {} : { seed }),
  };
  if (!json) {
    const { node, cores, load } = machine;
    const seedText = seed === undefined ? "" : `, seed ${seed}`;
    process.stdout.write(`Node ${node}, ${cores} cores, load ${load} before${seedText}\n`);
  }
  const results: (Measurement & { readonly met: boolean })[] = [];
  for await (const measurement of measurements) {
    results.push({ ...measurement, met: isMet(measurement) });
    if (!json) process.stdout.write(`${measurementText(measurement)}\n`);
  }
  if (json) process.stdout.write(`${JSON.stringify({ machine, measures: results })}\n`);
  process.exitCode = results.every(({ met }) => met) ? 0 : 1;
}

/** Other work on the machine makes all times longer. */
export function printLoad(when: "before" | "after"): void {
  process.stdout.write(`load ${loadavg()[0]?.toFixed(1)} ${when}\n`);
}

/** The folder is removed afterwards. */
export async function withTemporaryFolder<T>(work: (folder: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "coterie-measure-"));
  try {
    return await work(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

export function commandContext(): CommandContext {
  return new CommandContext({ ...processIo(), script }, {});
}

/** Not started yet. It is stopped when this process is interrupted. */
export function createTestnet(dir?: string): TemporaryTestnet {
  const testnet = new TemporaryTestnet(commandContext(), dir);
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    process.once(signal, () => void testnet.down().finally(() => process.exit(1)));
  }
  return testnet;
}

/** Two lines: the figure, and what else was seen. A limit is named only to explain exit code 1. */
function measurementText(measure: Measurement): string {
  const { what, wanted, value, unit, details } = measure;
  const facts = Object.entries(details).map(([name, number]) => `${name} ${number}`);
  const excess = isMet(measure) ? "" : ` (over the limit of ${wanted})`;
  return `${`${value} ${unit}`.padStart(11)}  ${what}${excess}\n${" ".repeat(13)}${facts.join(", ")}`;
}

export function rounded(ms: number): number {
  return Math.round(ms * 10) / 10;
}

/** For what must hold whatever the time it took. */
export function requireThat(holds: boolean, what: string): void {
  if (!holds) throw new Error(`not so: ${what}`);
}

export function wholeNumber(option: string, text: string, min: number): number {
  const value = Number(text);
  requireThat(
    Number.isInteger(value) && value >= min,
    `${option} is a whole number of at least ${min}`,
  );
  return value;
}
