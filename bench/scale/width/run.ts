/**
 * `npm run bench -- width [--only PATTERN] [--seed N] [--release COMMIT]` runs every feature at a usual size and at ten times that,
 * and prints the costliest first. Needs Linux. bench/README.md explains the columns.
 */
import { parseFlags, refuse } from "../../../scripts/flags.ts";
import { buildRelease } from "../../../harness/releases/build.ts";
import { root } from "../../../harness/daemon-process.ts";
import { type Measurement, report, rounded, wholeNumber } from "../../support/measurement.ts";
import type { Cost } from "./meter.ts";
import { measureImports, measureRatios, ownCpuSeconds, play } from "./play.ts";
import { poolOf, type Step, type Story } from "./stage.ts";
import { stories } from "./stories.ts";

const { values } = parseFlags({
  options: {
    only: { type: "string", default: "" },
    seed: { type: "string", default: "1" },
    release: { type: "string" },
  },
});
const pattern = new RegExp(values.only);
const seed = wholeNumber("--seed", values.seed, 0);
const setup = {
  build: values.release === undefined ? root : buildRelease(values.release),
  pool: poolOf(seed),
};

/** A shorter CPU time counts as this much in a growth, since it is measured in hundredths of a second. */
const cpuSecondsMin = 0.1;

/** `cost` is that of the larger size. */
type Row = {
  readonly name: string;
  readonly road: string;
  readonly items: number;
  readonly valueBytes: number;
  readonly cost: Cost;
  readonly imports: number;
  readonly rssMiB: number;
  readonly stallMs: number;
  readonly growth: number;
};

const rowName = (story: Story, step: Step): string => `${story.name}: ${step.name}`;
const sides = ["daemon", "member", "client"] as const;

/** A story is played up to its last selected step, since each step needs those before it. */
function selectStories(): Story[] {
  return stories.flatMap((story) => {
    const last = story.steps.findLastIndex((step) => pattern.test(rowName(story, step)));
    return last < 0 ? [] : { ...story, steps: story.steps.slice(0, last + 1) };
  });
}

async function measureRows(story: Story, importSeconds: number): Promise<Row[]> {
  const items = 10 * story.items;
  const usualCosts = await play(story, setup);
  const costs = await play({ ...story, items }, setup);
  return story.steps.map((step, at) => {
    const [usual, cost] = [usualCosts[at]!, costs[at]!];
    const growths = sides.map(
      (side) =>
        (cost[side]?.cpuSeconds ?? 0) / Math.max(usual[side]?.cpuSeconds ?? 0, cpuSecondsMin),
    );
    return {
      name: rowName(story, step),
      road: step.road,
      items,
      valueBytes: story.valueBytes,
      cost,
      imports: ownCpuSeconds(cost) / items / importSeconds,
      rssMiB: Math.max(...sides.flatMap((side) => [usual, cost].map((c) => c[side]?.rssMiB ?? 0))),
      stallMs: Math.max(usual.stallMs, cost.stallMs),
      growth: Math.max(...growths),
    };
  });
}

const columns: Readonly<Record<string, (row: Row) => string>> = {
  Row: ({ name }) => name,
  Road: ({ road }) => road,
  Items: ({ items }) => `${items}`,
  Bytes: ({ valueBytes }) => `${valueBytes}`,
  Imports: ({ imports }) => imports.toFixed(1),
  "Daemon s": ({ cost }) => cost.daemon.cpuSeconds.toFixed(2),
  "Member s": ({ cost }) => cost.member?.cpuSeconds.toFixed(2) ?? "-",
  "Client s": ({ cost }) => cost.client.cpuSeconds.toFixed(2),
  "RSS MiB": ({ cost }) => sides.map((side) => cost[side]?.rssMiB.toFixed(0) ?? "-").join("/"),
  "Stall ms": ({ stallMs }) => (stallMs === 0 ? "<20" : stallMs.toFixed(0)),
  Growth: ({ growth }) => growth.toFixed(1),
};

function printTable(rows: readonly Row[]): void {
  const sorted = rows.toSorted((a, b) => b.imports - a.imports);
  const padded = Object.entries(columns).map(([title, cellOf], at) => {
    const cells = [title, ...sorted.map(cellOf)];
    const width = Math.max(...cells.map((cell) => cell.length));
    return cells.map((cell) => (at < 2 ? cell.padEnd(width) : cell.padStart(width)));
  });
  for (const line of padded[0]!.keys()) console.log(padded.map((cells) => cells[line]).join("  "));
}

/** The details name the three highest rows. */
function highest(
  rows: readonly Row[],
  field: "rssMiB" | "stallMs" | "growth",
  limit: Pick<Measurement, "what" | "wanted" | "unit">,
): Measurement {
  const top = rows.toSorted((a, b) => b[field] - a[field]).slice(0, 3);
  const details = Object.fromEntries(top.map((row) => [row.name, rounded(row[field])]));
  return { ...limit, value: rounded(top[0]![field]), details };
}

async function measureStories(selected: readonly Story[]): Promise<Row[]> {
  const importSecondsOf = await measureImports(setup);
  const rows: Row[] = [];
  for (const story of selected) {
    const beganMs = performance.now();
    const own = await measureRows(story, importSecondsOf(story.valueBytes));
    rows.push(...own);
    const [rssMiB, stallMs, growth] = (["rssMiB", "stallMs", "growth"] as const).map((field) =>
      Math.round(Math.max(...own.map((row) => row[field]))),
    );
    const seconds = Math.round((performance.now() - beganMs) / 1_000);
    console.error(
      `${story.name} took ${seconds} s: up to ${rssMiB} MiB, ${stallMs} ms, growth ${growth}`,
    );
  }
  return rows;
}

async function* measurements(selected: readonly Story[]): AsyncGenerator<Measurement> {
  if (selected.length > 0) {
    const rows = await measureStories(selected);
    printTable(rows);
    yield highest(rows, "rssMiB", { what: "the highest peak RSS", wanted: 400, unit: "MiB" });
    yield highest(rows, "stallMs", { what: "the longest stall", wanted: 300, unit: "ms" });
    yield highest(rows, "growth", { what: "the highest growth", wanted: 13, unit: "times" });
  }
  if (!pattern.test("ratios")) return;
  const inHundredths = (ratio: number): number => Number(ratio.toFixed(2));
  for (const { what, wanted, value, byRound } of await measureRatios(setup)) {
    const rounds = byRound.map((ratio, at) => [`round ${at + 1}:`, inHundredths(ratio)] as const);
    const details = Object.fromEntries(rounds);
    yield { what, wanted, value: inHundredths(value), unit: "times", details };
  }
}

const selected = selectStories();
if (selected.length === 0 && !pattern.test("ratios")) {
  const names = stories.map(({ name }) => name).join(", ");
  refuse(`--only matches no row. Try one of these: ratios, ${names}`);
}
await report(measurements(selected), { json: false, seed });
