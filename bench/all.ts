/**
 * `npm run bench -- all [NAME...] [--inputs DIR] [--out DIR]` runs the benchmarks one after another, and keeps the
 * output of each under the current commit. Run again, it continues with those that have not ended. Needs Linux.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { appendFileSync, closeSync, existsSync, mkdirSync, openSync, renameSync } from "node:fs";
import { join, resolve } from "node:path";
import { watchSteal } from "./support/steal.ts";
import { parseFlags } from "../scripts/flags.ts";

const { values, positionals } = parseFlags({
  allowPositionals: true,
  options: {
    inputs: { type: "string", default: "bench-inputs" },
    out: { type: "string", default: "bench-results" },
  },
});

const root = join(import.meta.dirname, "..");
const git = (...words: string[]): string =>
  execFileSync("git", words, { cwd: root, encoding: "utf8" }).trim();
const out = resolve(values.out, git("describe", "--always", "--dirty"));

type Step = {
  readonly words: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly input?: string;
  readonly minutesMax?: number;
};

const script =
  (path: string) =>
  (line: string): Step => ({ words: [join(root, path), ...line.split(" ")] });
const bench = script("bench/main.ts");
const sim = script("sim/main.ts");
const coterie = script("bin/coterie.js");

/** Runs the test files that match, with a longer search. */
function tests(files: string, env: Readonly<Record<string, string>>, project = "slow:*"): Step {
  const flags = `--project=${project} --maxWorkers 1 --testTimeout 0 --silent=false`;
  const { words } = script("node_modules/vitest/vitest.mjs")(`run ${files} ${flags}`);
  return { words: [...words, "--root", root], env };
}

/** Puts the path of the input in place of `INPUT`. */
function reading(name: string, { words }: Step): Step {
  const input = resolve(values.inputs, name);
  return { words: words.map((word) => (word === "INPUT" ? input : word)), input };
}

/** These need a quiet machine. */
const speed: Readonly<Record<string, Step>> = {
  peers: bench("compare writes copies spread file status idle testnet --runs 3"),
  library: bench("compare library --runs 3"),
  orbitdb: bench("orbitdb"),
  growth: bench("compare forty ten --runs 1"),
  width: bench("width"),
  forming: bench("forming"),
  "large-group": bench("large-group"),
  split: bench("split"),
  detector: bench("detector"),
  "large-split": bench("large-split"),
  overload: bench("overload"),
  folders: bench("compare small-files large-file --runs 3"),
  "idle-folders": bench("compare many-files save quick-save --runs 1"),
  keeper: reading("linux-source-6.1", bench("keeper --tree INPUT")),
  "age-and-http": bench("compare age serve serve-directory --runs 3"),
  memory: bench("compare memory --runs 3"),
  expiry: bench("expiry"),
  churn: bench("churn"),
  "idle-pairs": bench("idle-pairs"),
  keys: bench("compare keys --runs 3"),
  million: bench("compare million --runs 1"),
  export: bench("export"),
  undo: bench("undo"),
  "large-inputs": bench("speed --only large-inputs --runs 3"),
  engine: bench("speed --only reconnect --runs 3"),
  roaming: bench("roaming"),
  office: bench("office"),
  "public-dht": bench("public-dht"),
  relay: bench("relay"),
  websocket: bench("websocket"),
  transfer: bench("speed --only transfer --runs 3"),
  "one-author": reading("automerge-paper.json.gz", bench("replay INPUT")),
  "two-authors": reading("friendsforever.json.gz", bench("replay INPUT")),
  histories: reading("jepsen", bench("histories INPUT")),
  "set-checks": bench("set-checks"),
  transactions: bench("transactions"),
  elle: reading("elle", bench("transactions INPUT")),
  maelstrom: reading("glomers", bench("maelstrom INPUT")),
  tunnels: bench("tunnels"),
  batch: bench("batch"),
  "job-cost": bench("job-cost"),
  yjs: bench("yjs"),
  "text-merge": bench("text-merge"),
  "git-merges": bench("git-merges"),
  "old-documents": bench("old-documents"),
  "put-rate": bench("put-rate"),
  "import-rate": bench("import-rate"),
  keystrokes: bench("keystrokes"),
  carets: bench("carets"),
  "testnet-page": bench("testnet-page"),
  "council-speed": bench("council-speed"),
  "hostile-jobs": bench("hostile-jobs"),
  "slow-link": bench("slow-link"),
  partitions: coterie(
    "testnet partition-test --rounds 21 --nodes 6 --for 4s --writes 150 --seed 11",
  ),
};

/** These count what goes wrong. */
const faults: Readonly<Record<string, Step>> = {
  crash: tests("daemon/crash.ci blocks/crash.ci", { CRASH_KILLS: "200" }, "ci"),
  "files-crash": tests("killed-daemon.slow", { CRASH_KILLS: "50" }),
  power: { ...bench("power"), minutesMax: 60 },
  watch: tests("watch-resumes", { CRASH_KILLS: "20" }),
  "editor-restarts": reading("friendsforever.json.gz", bench("replay INPUT --restarts 20")),
  hostile: tests("hostile-majority", { SIEGE_SECONDS: "60" }),
  attacks: tests("test/hostile", {
    COTERIE_ATTACK_MS: "10000",
    COTERIE_STORE_FAULTS: "1000",
    COTERIE_ATTACK_REPORT: "1",
  }),
  laws: { ...tests("state/laws", { LAW_CASES: "100000" }), minutesMax: 120 },
  scale: bench("scale"),
  council: tests("council/histories.ci", { COUNCIL_SEEDS: "1000" }),
  jobs: tests("jobs/faults", { FAULT_JOBS: "1000" }),
  schedules: tests("schedules/ticks", { SCHEDULE_SEEDS: "100" }),
  mutation: bench("mutation"),
  "sim-sharded": sim("--sharded --from 40300001 --seeds 5000"),
  "sim-private": sim("--private --from 40300001 --seeds 2000"),
  "sim-sync": sim("--sync --from 55000001 --seeds 2000"),
  "sim-public": sim("--from 40300001 --seeds 5000"),
  soak: { ...coterie("testnet soak --for 90m --seed 40"), minutesMax: 120 },
};

const steps = { ...speed, ...faults };
const groups: Readonly<Record<string, readonly string[]>> = {
  speed: Object.keys(speed),
  faults: Object.keys(faults),
};

function run(name: string, { words, env, input, minutesMax = 45 }: Step): string {
  const [file, unfinished] = [join(out, `${name}.txt`), join(out, `${name}.unfinished`)];
  const failed = join(out, `${name}.failed`);
  if (existsSync(file)) return "has run before";
  if (existsSync(failed)) {
    process.exitCode = 1;
    return `has failed before; to repeat it, delete ${failed}`;
  }
  if (input !== undefined && !existsSync(input)) {
    process.exitCode = 1;
    return `not run without ${input}; see bench/README.md`;
  }
  const output = openSync(unfinished, "w");
  const beganMs = performance.now();
  const stealPercent = watchSteal();
  const { status, error } = spawnSync(process.execPath, words, {
    cwd: out,
    env: { ...process.env, ...env },
    stdio: ["ignore", output, output],
    timeout: minutesMax * 60_000,
  });
  closeSync(output);
  const seconds = Math.round((performance.now() - beganMs) / 1_000);
  const hasPassed = status === 0 && error === undefined;
  const outcome = error?.message ?? `exit code ${status}`;
  const result = `${outcome} after ${seconds} s, with ${stealPercent()}% steal time`;
  appendFileSync(unfinished, `${result}\n`);
  renameSync(unfinished, hasPassed ? file : failed);
  if (!hasPassed) process.exitCode = 1;
  return result;
}

const wanted = positionals.length === 0 ? Object.keys(groups) : positionals;
const names = wanted.flatMap((name) => (Object.hasOwn(groups, name) ? groups[name]! : name));
if (!names.every((name) => Object.hasOwn(steps, name))) {
  const known = Object.keys({ ...groups, ...steps }).join(" | ");
  process.stderr.write(`usage: npm run bench -- all [${known}]... [--inputs DIR] [--out DIR]\n`);
  process.exit(2);
}
mkdirSync(out, { recursive: true });
process.stdout.write(`results in ${out}\n`);
for (const name of names) process.stdout.write(`${name}: ${run(name, steps[name]!)}\n`);
