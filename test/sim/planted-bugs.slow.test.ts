import { fork } from "node:child_process";
import { on, once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { drawPlan } from "../../sim/plan.ts";
import type { Detection } from "../../sim/plant.ts";
import { plantNames, plants } from "../../sim/planted-bugs.ts";
import { Semaphore } from "../../src/core/semaphore.ts";

type SeedResult = { readonly seed: number; readonly violations: readonly string[] };

const simulator = new URL("../../sim/main.ts", import.meta.url);
const nodesMax = 3;
// Each plant needs its own process, which would otherwise spend most of its time compiling.
const compileCache = mkdtempSync(join(tmpdir(), "coterie-plants-"));
afterAll(() => rmSync(compileCache, { recursive: true, force: true }));

/** Runs one worker of the simulator, which reports each seed and does not shrink it. Throws if the worker crashes. */
async function* runWorker(flags: string, signal: AbortSignal): AsyncGenerator<SeedResult> {
  const worker = fork(simulator, `${flags} --jobs 1 --worker 0 --twice 0`.split(" "), {
    execArgv: [],
    env: { ...process.env, NODE_COMPILE_CACHE: compileCache },
    stdio: ["ignore", "ignore", "pipe", "ipc"],
  });
  let stderr = "";
  worker.stderr!.setEncoding("utf8").on("data", (text: string) => (stderr += text));
  const closed = once(worker, "close");
  try {
    for await (const [result] of on(worker, "message", { close: ["close"], signal })) yield result;
    if (worker.exitCode !== 0) throw new Error(`the simulator crashed with ${flags}:\n${stderr}`);
  } finally {
    worker.kill();
    await closed;
  }
}

const controls = new Map<string, Promise<SeedResult[]>>();

/** A seed that also fails without the bug proves nothing. */
async function expectControlToPass({ mode }: Detection, seed: number, signal: AbortSignal) {
  const flags = [...mode, `--nodes ${nodesMax} --from ${seed} --seeds 1`].join(" ");
  const control = controls.get(flags) ?? Array.fromAsync(runWorker(flags, signal));
  controls.set(flags, control);
  expect(await control, `without the bug: ${flags}`).toMatchObject([{ violations: [] }]);
}

/** The seeds to try after the recorded one, as flags for one worker each. */
function laterSeeds({ seed, seedsMax, needs }: Detection): string[] {
  if (seedsMax === 1) return [];
  if (needs === undefined) return [`--from ${seed + 1} --seeds ${seedsMax - 1}`];
  return Array.from({ length: seedsMax - 1 }, (_, index) => seed + 1 + index)
    .filter((later) => drawPlan(later, { nodesMax }).operations.some(({ kind }) => kind === needs))
    .map((later) => `--from ${later} --seeds 1`);
}

/** Resolves with the first seed that reports the bug. */
async function findBug(name: string, found: Detection, signal: AbortSignal): Promise<number> {
  const flags = [...found.mode, `--nodes ${nodesMax} --plant ${name}`].join(" ");
  const isExpected = (violation: string): boolean => found.violation.test(violation);
  // This worker is left to exit, since only then does it write the compile cache.
  const results = await Array.fromAsync(
    runWorker(`${flags} --from ${found.seed} --seeds 1`, signal),
  );
  const seen = results.flatMap(({ violations }) => violations);
  if (seen.some(isExpected)) return found.seed;

  // A seed of rot fixes its steps, but not their timing or the layout of pages.
  const reruns = Array(found.mode.includes("--rot") ? 4 : 0).fill(`--from ${found.seed} --seeds 1`);
  for (const seeds of [...reruns, ...laterSeeds(found)]) {
    for await (const { seed, violations } of runWorker(`${flags} ${seeds}`, signal)) {
      if (violations.some(isExpected)) return seed;
      seen.push(...violations);
    }
  }
  const next = found.seed + found.seedsMax;
  return expect.fail(
    [
      `No seed from ${found.seed} to ${next - 1} reports ${found.violation}. Search further with`,
      `  npm run sim -- ${flags} --from ${next} --stop-at-first`,
      "and record the seed in sim/planted-bugs.ts.",
      "If there is none, the simulator has lost a check or a scenario.",
      ...seen.slice(0, 5).map((violation) => `Reported instead: ${violation}`),
    ].join("\n"),
  );
}

async function expectToFind(name: string, signal: AbortSignal): Promise<void> {
  const { found } = plants[name]!;
  const seed = await findBug(name, found, signal);
  await expectControlToPass(found, seed, signal);
  if (seed === found.seed) return;
  // The reporter hides the console output of a test that passes.
  process.stderr.write(
    `${name} has moved: record seed ${seed} in sim/planted-bugs.ts to save the search\n`,
  );
}

// This file outlasts all others of its part, so it uses a second core.
const searches = new Semaphore(2);

test.concurrent.for(plantNames)(
  "the simulator finds %s",
  { timeout: 900_000 },
  (name, { signal }) => searches.run(() => expectToFind(name, signal)),
);
