/**
 * `npm run bench -- compare many-files --tree DIR [--tenth] [--git] [--steps A,B] [--systems current,COMMIT,syncthing] [--rounds N]`: a day with a copy of a
 * real tree, such as Debian's `linux-source`. A system is this build, a release, a built checkout, or the name or path of a Syncthing program. The two
 * directories are compared after each step. With several rounds, the systems take turns at each step, and the table has medians.
 * `--git` makes the copy a working copy with excludes, and the folder follow git. The tree must then have no file that git ignores.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { median } from "../../../../src/core/percentile.ts";
import { buildRelease, recordedReleases, lastRelease } from "../../../../harness/releases/build.ts";
import { requireThat, withTemporaryFolder } from "../../../support/measurement.ts";
import { number } from "../../../support/report.ts";
import { timed } from "../../../support/runs.ts";
import { printRow } from "../../../support/comparison.ts";
import { coteriePair, type Pair, syncthingPair } from "../folder-pairs.ts";
import { copyTree, requireEqualTrees } from "./copies.ts";
import { type Cost, costOf } from "./cost.ts";
import { type Day, firstSync, laterSteps } from "./steps.ts";

export const treeOptions = {
  tree: { type: "string" },
  tenth: { type: "boolean", default: false },
  git: { type: "boolean", default: false },
  steps: { type: "string", default: laterSteps.map(({ name }) => name).join() },
  systems: { type: "string", default: `current,${lastRelease},syncthing` },
  rounds: { type: "string", default: "1" },
  renamed: { type: "string", default: "fs" },
  deleted: { type: "string", default: "arch" },
} as const;

type Options = Record<"tree" | "steps" | "systems" | "rounds" | "renamed" | "deleted", string> & {
  readonly tenth: boolean;
  readonly git: boolean;
};

const columns = {
  seconds: "Seconds",
  cpuSeconds: "CPU s",
  readMiB: "MiB read",
  writtenMiB: "MiB written",
  rssMiB: "Peak RSS, MiB",
  stallMs: "Stall, ms",
} satisfies Record<keyof Cost, string>;

export async function compareTree(options: Options): Promise<void> {
  const names = [firstSync, ...laterSteps].map(({ name }) => name);
  for (const step of options.steps.split(","))
    requireThat(names.includes(step), `--steps are among ${names.join()}`);
  process.stdout.write("In parentheses: the first system's figure divided by this one's.\n");
  const titles = ["System", "Step", ...Object.values(columns)];
  printRow(...titles);
  printRow(...titles.map(() => "---"));
  const first = new Map<string, Partial<Cost>>();
  const systems = options.systems.split(",");
  for (const group of Number(options.rounds) > 1 ? [systems] : systems.map((each) => [each])) {
    await withTemporaryFolder(async (folder) => {
      for await (const [system, step, cost] of runDays(group, folder, options)) {
        printRow(system, step, ...cellsOf(cost, first.get(step)));
        if (!first.has(step)) first.set(step, cost);
      }
    });
  }
}

function cellsOf(cost: Partial<Cost>, first: Partial<Cost> = {}): string[] {
  return (Object.keys(columns) as (keyof Cost)[]).map((key) => {
    const value = cost[key];
    if (value === undefined) return "";
    return first[key] && value
      ? `${number(value)} (${(first[key] / value).toFixed(2)})`
      : number(value);
  });
}

function startPair(system: string, folder: string, stack: AsyncDisposableStack): Promise<Pair> {
  if (system === "current") return coteriePair(folder, stack);
  if (recordedReleases().includes(system)) return coteriePair(folder, stack, buildRelease(system));
  if (fs.existsSync(join(system, "bin/coterie.js"))) return coteriePair(folder, stack, system);
  return syncthingPair(folder, stack, system);
}

async function* runDays(
  systems: readonly string[],
  folder: string,
  options: Options,
): AsyncGenerator<[system: string, step: string, cost: Partial<Cost>]> {
  await using stack = new AsyncDisposableStack();
  const wanted = options.steps.split(",");
  const days: (Day & { readonly system: string })[] = [];
  for (const system of systems) {
    const home = fs.mkdtempSync(join(folder, "day-"));
    const [from, to] = [join(home, "from"), join(home, "to")];
    const paths = copyTree(options.tree, from, options.tenth ? 10 : 1);
    if (options.git) {
      execFileSync("git", ["init", "--quiet", from]);
      fs.writeFileSync(join(from, ".git/info/exclude"), ".envrc\n*.orig\n/.idea/\n");
    }
    fs.mkdirSync(to);
    const pair = await startPair(system, home, stack);
    if (wanted.includes("restart"))
      yield [system, "empty start", { seconds: await emptyStartSeconds(pair) }];
    days.push({ ...options, system, pair, from, to, paths });
  }
  for (const step of [firstSync, ...laterSteps.filter(({ name }) => wanted.includes(name))]) {
    const able = days.filter(({ pair }) => !step.needsCommands || pair.command !== undefined);
    const costs = able.map((): Cost[] => []);
    for (let left = step.isOnce ? 1 : Number(options.rounds); left > 0; left--) {
      for (const [at, day] of able.entries()) {
        await step.prepare?.(day);
        costs[at]!.push(await costOf(day.pair, () => step.run(day), step.isProbed ? [0, 1] : []));
      }
    }
    for (const [at, day] of able.entries()) {
      await requireEqualTrees(day.from, day.to);
      yield [day.system, step.name, mediansOf(costs[at]!)];
      if (step.name === "verify") yield ["sha256sum", step.name, await hashingCost(day)];
    }
  }
}

function mediansOf(costs: readonly Cost[]): Partial<Cost> {
  const keys = (Object.keys(columns) as (keyof Cost)[]).filter(
    (key) => costs[0]![key] !== undefined,
  );
  return Object.fromEntries(keys.map((key) => [key, median(costs.map((cost) => cost[key]!))]));
}

async function hashingCost({ from, paths }: Day): Promise<Partial<Cost>> {
  const options = { cwd: from, input: paths.join("\0"), maxBuffer: Infinity };
  return {
    seconds:
      (await timed(async () => execFileSync("xargs", ["-0", "sha256sum", "--"], options))) / 1_000,
  };
}

async function emptyStartSeconds(pair: Pair): Promise<number> {
  const times: number[] = [];
  while (times.length < 3) {
    await pair.stop();
    times.push(await timed(() => pair.start()));
  }
  return median(times) / 1_000;
}
