/** The output of the benchmarks that split a group: figures of single runs, their medians, and logs. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { median } from "../../../src/core/percentile.ts";
import { type Measurement, rounded } from "../measurement.ts";
import { markdownTable } from "../markdown-table.ts";
import type { Work } from "./faults.ts";
import { type Figures, halvesOf, type SplitGroup } from "./split-group.ts";

export class Results {
  readonly #runs: { readonly build: string; readonly figures: Figures }[] = [];

  /** Records figures and prints them at once. */
  add(build: string, run: number, figures: Figures): void {
    this.#runs.push({ build, figures });
    const texts = Object.entries(figures).map(([name, value]) => `${name} ${rounded(value)}`);
    process.stdout.write(`${build}, run ${run}: ${texts.join(", ")}\n`);
  }

  of(build: string, name: string): number[] {
    return this.#runs
      .filter((run) => run.build === build)
      .flatMap(({ figures }) => figures[name] ?? []);
  }

  printMedians(builds: readonly string[]): void {
    const names = new Set(this.#runs.flatMap(({ figures }) => Object.keys(figures)));
    const rows = Array.from(names, (name) => [
      name,
      ...builds.map((build) => median(this.of(build, name))),
    ]);
    process.stdout.write(`${markdownTable(["Median", ...builds], rows)}\n`);
  }

  /** Yields the ratio of the medians, if both were measured. */
  *ratio(name: string, build: string, peer: string, wanted: number): Generator<Measurement> {
    const ours = median(this.of(build, name));
    const theirs = median(this.of(peer, name));
    if (Number.isNaN(ours + theirs)) return;
    yield {
      what: `${name}, ${build} to ${peer}`,
      wanted,
      value: Number((ours / theirs).toFixed(3)),
      unit: "times",
      details: { [build]: rounded(ours), [peer]: rounded(theirs) },
    };
  }
}

export const byRun = (values: readonly number[]): Figures =>
  Object.fromEntries(values.map((value, index) => [`run ${index + 1}:`, value]));

export function printWork({ split, healing }: Work): void {
  const rows = Object.keys(split).map((name) => [name, split[name]!, healing[name]!]);
  process.stdout.write(`${markdownTable(["Per member", "Split", "Healing"], rows)}\n`);
}

/** Writes each member's log, and `events.json` with the halves and the times of the faults. */
export function saveLogs({ members, events }: SplitGroup, parent: string, label: string): void {
  const folder = join(parent, label.replaceAll("/", "_"));
  mkdirSync(folder, { recursive: true });
  for (const [index, member] of members.entries())
    writeFileSync(join(folder, `n${index}.log`), member.logText());
  const halves = halvesOf(members.map(({ id }, index) => ({ name: `n${index}`, id })));
  writeFileSync(join(folder, "events.json"), JSON.stringify({ events, halves }, undefined, 2));
}
