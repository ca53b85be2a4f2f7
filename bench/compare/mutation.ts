/**
 * `npm run bench -- mutation [EXERCISE|BUG...]`: how many planted bugs `coterie maelstrom test` catches in one run each. Each
 * exercise also runs without a bug, as a control. `--release COMMIT` measures a release, and `--report DIR` keeps the reports.
 */
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { buildRelease } from "../../harness/releases/build.ts";
import { root } from "../../harness/daemon-process.ts";
import { bugs, type Exercise } from "../../harness/maelstrom/solutions/bugs.ts";
import { findFailure, type ScenarioReport } from "../../testnet/run/scenario/recorder.ts";
import { headline } from "../../testnet/run/scenario/summary.ts";
import {
  type Measurement,
  report,
  requireThat,
  rounded,
  wholeNumber,
  withTemporaryFolder,
} from "../support/measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

const busy = "--concurrency 2n --time-limit 20 --rate 1000";
const total = "--availability total --nemesis partition";
/** The workloads and flags of Gossip Glomers. The last four come from Maelstrom's tutorial. */
const commands: Readonly<Record<Exercise, string>> = {
  "1": "echo --node-count 1 --time-limit 10",
  "2": `unique-ids --time-limit 30 --rate 1000 --node-count 3 ${total}`,
  "3a": "broadcast --node-count 1 --time-limit 20 --rate 10",
  "3b": "broadcast --node-count 5 --time-limit 20 --rate 10",
  "3c": "broadcast --node-count 5 --time-limit 20 --rate 10 --nemesis partition",
  "3e": "broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100",
  "4": "g-counter --node-count 3 --rate 100 --time-limit 20 --nemesis partition",
  "5a": `kafka --node-count 1 ${busy}`,
  "5b": `kafka --node-count 2 ${busy}`,
  "6a": `txn-rw-register --node-count 1 ${busy} --consistency-models read-uncommitted --availability total`,
  "6b": `txn-rw-register --node-count 2 ${busy} --consistency-models read-uncommitted ${total}`,
  "6c": `txn-rw-register --node-count 2 ${busy} --consistency-models read-committed ${total}`,
  "g-set": "g-set --time-limit 30 --rate 10 --nemesis partition",
  "pn-counter": "pn-counter --time-limit 30 --rate 10 --nemesis partition",
  "txn-list-append": "txn-list-append --time-limit 10 --node-count 2 --rate 100",
  "lin-kv":
    "lin-kv --node-count 3 --concurrency 4n --rate 30 --time-limit 60 --nemesis partition --nemesis-interval 10",
};

const { values, positionals } = parseFlags({
  allowPositionals: true,
  options: {
    json: { type: "boolean", default: false },
    release: { type: "string" },
    report: { type: "string" },
    seed: { type: "string", default: "1" },
    jobs: { type: "string", default: "3" },
  },
});
const seed = wholeNumber("--seed", values.seed, 1);
const concurrency = wholeNumber("--jobs", values.jobs, 1);
const launcher = join(values.release ? buildRelease(values.release) : root, "bin/coterie.js");
const solutions = join(root, "harness/maelstrom/solutions.ts");
const runMsMax = 300_000;

/** A run without a bug is a control. */
type Run = { readonly exercise: Exercise; readonly bug?: string };
/** A `void` run says nothing about the checks: the program crashed or hung, the router lagged, or the test did not start. */
type Outcome = "failed" | "inconclusive" | "passed" | "void";
type Verdict = { readonly outcome: Outcome; readonly reason: string };
type Result = Run & Verdict;

function selectRuns(names: readonly string[]): Run[] {
  const all = (Object.keys(bugs) as Exercise[]).flatMap((exercise): Run[] => [
    { exercise },
    ...Object.keys(bugs[exercise]).map((bug) => ({ exercise, bug })),
  ]);
  if (names.length === 0) return all;
  return names.flatMap((name) => {
    const named = all.filter(({ exercise, bug }) => name === exercise || name === bug);
    requireThat(named.length > 0, `${name} is an exercise or a bug`);
    return named;
  });
}

function verdictOf({ steps }: ScenarioReport): Verdict {
  const failure = findFailure(steps);
  if (failure === undefined) return { outcome: "passed", reason: "" };
  const program = steps.find(({ kind }) => kind === "program");
  if (program?.inconclusive) return { outcome: "void", reason: headline(program.seen) };
  const reason = headline(failure.seen);
  if (reason.startsWith("Maelstrom would refuse")) return { outcome: "failed", reason };
  const isAboutAnswers = ["finish", "availability"].includes(failure.kind);
  if (!isAboutAnswers || reason.includes("the program hangs")) return { outcome: "void", reason };
  if (failure.inconclusive) return { outcome: "inconclusive", reason };
  // A check that finds a contradiction cites operations on further lines, unlike one that throws.
  return { outcome: failure.seen.includes("\n") ? "failed" : "void", reason };
}

async function runOnce({ exercise, bug }: Run, folder: string): Promise<Verdict> {
  const reports = values.report ?? folder;
  mkdirSync(reports, { recursive: true });
  const cwd = mkdtempSync(join(reports, `${exercise}-${bug ?? "control"}-`));
  const [workload = "", ...flags] = commands[exercise].split(" ");
  const words = `maelstrom test -w ${workload} --seed ${seed} --no-shrink --report .`.split(" ");
  const program = ["--bin", process.execPath, "--", solutions, workload, ...(bug ? [bug] : [])];
  const child = spawn(process.execPath, [launcher, ...words, ...flags, ...program], {
    cwd,
    // The cache saves each of up to 25 nodes from stripping the same types.
    env: { ...process.env, NODE_COMPILE_CACHE: join(folder, "cache") },
    stdio: ["ignore", "ignore", "pipe"],
    timeout: runMsMax,
  });
  const errors = await text(child.stderr);
  const file = join(cwd, `seed-${seed}.json`);
  if (child.killed || !existsSync(file)) return { outcome: "void", reason: errors.trim() };
  return verdictOf(JSON.parse(readFileSync(file, "utf8")) as ScenarioReport);
}

function isCaught({ outcome }: Verdict): boolean {
  return outcome === "failed";
}

function resultText(result: Result): string {
  const { exercise, bug, outcome, reason } = result;
  const label = isCaught(result) ? "caught" : "MISSED";
  const name = bug === undefined ? `control ${exercise}` : `${label}  ${exercise} ${bug}`;
  return `${name.padEnd(44)}${outcome}${reason && `: ${reason}`}`;
}

function countOutcomes(results: readonly Result[]): Record<string, number> {
  const groups = Map.groupBy(results, ({ outcome }) => outcome);
  return Object.fromEntries([...groups].map(([outcome, group]) => [outcome, group.length]));
}

async function* measure(folder: string): AsyncGenerator<Measurement> {
  const results: Result[] = [];
  await Readable.from(selectRuns(positionals)).forEach(
    async (run: Run) => {
      const result = { ...run, ...(await runOnce(run, folder)) };
      results.push(result);
      process.stderr.write(`${resultText(result)}\n`);
    },
    { concurrency },
  );
  const planted = results.filter(({ bug }) => bug !== undefined);
  const controls = results.filter(({ bug }) => bug === undefined);
  yield {
    what: `of ${planted.length} planted bugs were not caught`,
    wanted: 10,
    value: rounded(100 * (1 - planted.filter(isCaught).length / planted.length)),
    unit: "%",
    details: countOutcomes(planted),
  };
  yield {
    what: `a correct program did not pass, in ${controls.length} exercises`,
    wanted: 0,
    value: controls.filter(({ outcome }) => outcome !== "passed").length,
    unit: "times",
    details: countOutcomes(controls),
  };
}

await withTemporaryFolder((folder) => report(measure(folder), { json: values.json, seed }));
