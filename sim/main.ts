/** `npm run sim` runs seeds of the simulator in worker processes, and shrinks the first that fails. flags.ts has its usage. */
import { fork } from "node:child_process";
import { chosenModes, readStory, values } from "./flags.ts";
import type { Plan } from "./plan.ts";
import { regressions } from "./years/regressions.ts";
import { plantNames, plantSource } from "./planted-bugs.ts";
import { percentile } from "../src/core/percentile.ts";

type Broken = { readonly seed: number; readonly violations: readonly string[] };
type Report = {
  readonly seeds: number;
  readonly events: number;
  readonly virtualMs: number;
  readonly acknowledged: number;
  readonly syncs: number;
  readonly removals: Readonly<Record<string, number>>;
  readonly happened: Readonly<Record<string, number>>;
  /** From the heal until all agreed. */
  readonly agreedMs: readonly number[];
  readonly broken: readonly Broken[];
};

const { plant } = values;
if (plant !== undefined) {
  const known = [...plantNames, ...Object.keys(regressions)];
  if (!known.includes(plant)) {
    console.error(`no such plant: ${plant}; there are ${known.join(", ")}`);
    process.exit(2);
  }
  plantSource(plant);
}
// after the plant, which changes what these modules are loaded as
const { drawPlan, faultText } = await import("./plan.ts");
const { shrink } = await import("./shrink.ts");
const { simulate } = await import("./simulation.ts");
const { drawScopePlan } = await import("./scopes/plan.ts");
const { simulateMode } = await import("./modes.ts");
const { shrinkStory } = await import("./years/shrink.ts");
const { playStory } = await import("./years/simulation.ts");
const { drawStory } = await import("./years/story.ts");
const { longSearchSeeds, missedCases } = await import("./years/verdict-cases.ts");
const { offlineStartsStory } = await import("./years/offline-starts.ts");

const starts = values["offline-starts"];
const ownStory = starts === undefined ? undefined : offlineStartsStory(Number(starts));
const story = values.story === undefined ? ownStory : readStory(values.story);
const nodesMax = Number(values.nodes);
const planOptions = { nodesMax, absence: values.absence };
const flushesEarly = plant === "early-flush";
const hasPlans = chosenModes.every((mode) => mode === "absence") && story === undefined;
const from = Number(values.from);
const seeds = Number(values.seeds ?? (values.minutes === undefined ? 1_000 : Infinity));
const searchMs = Number(values.minutes ?? Infinity) * 60_000;

function simulateSeed(seed: number, print?: (line: string) => void): ReturnType<typeof simulate> {
  return simulateMode(seed, { ...values, nodesMax }, { flushesEarly, print });
}

async function runSeed(seed: number, twice: boolean): Promise<Broken & Omit<Report, "broken">> {
  const outcome = await simulateSeed(seed);
  const again = twice ? await simulateSeed(seed) : outcome;
  const differs = again.hash === outcome.hash ? [] : ["a second run took another course"];
  return {
    seed,
    seeds: 1,
    events: outcome.events,
    virtualMs: outcome.virtualMs,
    acknowledged: outcome.acknowledged,
    syncs: outcome.syncs ?? 0,
    removals: outcome.removals ?? {},
    happened: outcome.happened ?? {},
    agreedMs: outcome.agreedMs === undefined ? [] : [outcome.agreedMs],
    violations: [...outcome.violations, ...differs],
  };
}

/** Every `jobs`th seed; tells the parent of each. */
async function work(worker: number, jobs: number): Promise<void> {
  const every = Number(values.twice) > 0 ? Math.max(1, Math.round(1 / Number(values.twice))) : 0;
  for (
    let seed = from + worker;
    seed < from + seeds && performance.now() < searchMs;
    seed += jobs
  ) {
    const done = await runSeed(seed, every > 0 && seed % every === 0);
    process.send?.(done);
  }
  process.disconnect?.();
}

function addCounts(sums: Record<string, number>, counts: Readonly<Record<string, number>>): void {
  for (const [name, count] of Object.entries(counts)) sums[name] = (sums[name] ?? 0) + count;
}

async function runAll(): Promise<Report> {
  const jobs = Number(values.jobs);
  const sum = { seeds: 0, events: 0, virtualMs: 0, acknowledged: 0, syncs: 0 };
  const removals: Record<string, number> = {};
  const happened: Record<string, number> = {};
  const agreedMs: number[] = [];
  const broken: Broken[] = [];
  const beganMs = performance.now();
  let saidMs = beganMs;
  const perHour = (): number => Math.round((sum.seeds / (performance.now() - beganMs)) * 3.6e6);
  const workers = Array.from({ length: jobs }, (_, index) => {
    return fork(import.meta.filename, [...process.argv.slice(2), "--worker", `${index}`]);
  });
  const take = (done: Awaited<ReturnType<typeof runSeed>>): void => {
    for (const name of ["seeds", "events", "virtualMs", "acknowledged", "syncs"] as const) {
      sum[name] += done[name];
    }
    addCounts(removals, done.removals);
    addCounts(happened, done.happened);
    agreedMs.push(...done.agreedMs);
    if (done.violations.length > 0) {
      broken.push({ seed: done.seed, violations: done.violations });
      console.error(`seed ${done.seed} broke: ${done.violations[0]}`);
      if (values["stop-at-first"]) for (const worker of workers) worker.kill();
    }
    if (performance.now() - saidMs < 10_000) return;
    saidMs = performance.now();
    console.error(`${sum.seeds} seeds, ${broken.length} broken, ${perHour()} an hour`);
  };
  const exitCodes = await Promise.all(
    workers.map((worker) => {
      worker.on("message", take);
      return new Promise((resolve) => worker.on("exit", resolve));
    }),
  );
  const hasUsedTime =
    sum.seeds > 0 && performance.now() >= searchMs && exitCodes.every((code) => code === 0);
  if (sum.seeds < seeds && !hasUsedTime && !(values["stop-at-first"] && broken.length > 0)) {
    broken.push({ seed: 0, violations: [`only ${sum.seeds} of ${seeds} seeds were run`] });
  }
  if (values.years && sum.seeds >= longSearchSeeds) {
    for (const missed of missedCases(happened, values.private))
      broken.push({ seed: 0, violations: [`no seed reached the case "${missed}" of verdict.ts`] });
  }
  console.error(`${sum.seeds} seeds, ${broken.length} broken, ${perHour()} an hour`);
  const removed = Object.values(removals).reduce((total, count) => total + count, 0);
  if (removed > 0) {
    const percent = ((100 * (removals["checked"] ?? 0)) / removed).toFixed(1);
    console.error(
      `${percent}% of ${removed} deleted or replaced files were checked for resurrection`,
    );
  }
  return { ...sum, removals, happened, agreedMs, broken };
}

function planText({ faults, operations, nodes, healMs }: Plan): string {
  return [
    `${nodes} nodes, healed at ${healMs} ms, ${operations.length} operations`,
    ...faults.map((fault) => `  ${faultText(fault)}`),
    ...operations.map(({ atMs, node, kind, key, value }) => {
      return `  at ${atMs} ms: n${node} ${kind} ${key} (${value})`;
    }),
  ].join("\n");
}

async function explain(seed: number): Promise<void> {
  const breaks = async (plan: Plan): Promise<boolean> => {
    return (await simulate(plan, { flushesEarly })).violations.length > 0;
  };
  const plan = drawPlan(seed, planOptions);
  const small = await shrink(plan, breaks);
  const { violations } = await simulate(small, { flushesEarly });
  console.log(`seed ${seed} (--nodes ${nodesMax}): ${planText(plan)}`);
  console.log(`cut down: ${planText(small)}`);
  for (const violation of violations) console.log(`  broke: ${violation}`);
  console.log(`for test/sim/regressions.ci.test.ts: ${JSON.stringify(small)}`);
}

/** The story keeps the kind of its last violation, which is the harm that the earlier ones led to. */
async function explainStory({ seed, violations }: Broken): Promise<void> {
  const [kind = ""] = violations.at(-1)!.split(":");
  const small = await shrinkStory(drawStory(seed, values.private), async (shorter) =>
    (await playStory(shorter)).violations.some((violation) => violation.startsWith(kind)),
  );
  console.log(`seed ${seed}, cut down for test/sim/stories (${kind}): ${JSON.stringify(small)}`);
}

async function runOne(): Promise<boolean> {
  const seed = Number(values.seed);
  const print = values.trace ? (line: string): void => console.log(line) : undefined;
  const { violations, ...facts } = await (story
    ? playStory(story, { print })
    : simulateSeed(seed, print));
  if (values.private && !values.years) console.log(drawScopePlan(seed));
  else if (hasPlans) console.log(planText(drawPlan(seed, planOptions)));
  console.log(facts);
  for (const violation of violations) console.log(`broke: ${violation}`);
  return violations.length === 0;
}

if (values.worker !== undefined) {
  await work(Number(values.worker), Number(values.jobs));
} else if (values.seed !== undefined || story !== undefined) {
  process.exitCode = (await runOne()) ? 0 : 1;
} else {
  const { broken, agreedMs, ...sum } = await runAll();
  const agreement = {
    median: percentile(agreedMs, 50),
    p99: percentile(agreedMs, 99),
    worst: percentile(agreedMs, 100),
  };
  const first = broken.toSorted((a, b) => a.seed - b.seed).find(({ seed }) => seed > 0);
  if (first !== undefined && hasPlans) await explain(first.seed);
  if (first !== undefined && values.years) await explainStory(first);
  const summary = { ...sum, agreedMs: agreement, broken };
  console.log(values.json ? JSON.stringify(summary) : summary);
  process.exitCode = broken.length === 0 ? 0 : 1;
}
