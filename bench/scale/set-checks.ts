/**
 * Times the checkers of sets and counters on generated histories of 3,000 and 30,000 operations: `npm run bench -- set-checks`. The times
 * are medians, and include parsing. The exit code is 1 if the longer history takes 15 times as long, or 2 s of CPU time.
 */
import { checkHistory, type ModelName } from "../../testnet/judge/checkers/check.ts";

const counts = [3_000, 30_000];
const rounds = 5;
const clients = 5;
const ratioMax = 15;
const cpuMsMax = 2_000;

type Shape = {
  readonly title: string;
  readonly model: ModelName;
  /** Returns the name and the argument of an operation. */
  readonly operation: (at: number, count: number) => [f: string, value: number | null];
};

/** A read lists the whole set, so a growing set has a fixed number of reads. Otherwise the file itself would grow quadratically. */
const shapes: readonly Shape[] = [
  {
    title: "a growing set, with 100 reads",
    model: "set",
    operation: (at, count) => ((at + 1) % (count / 100) === 0 ? ["read", null] : ["add", at]),
  },
  {
    title: "a set of 5 elements, with a third each of additions, removals and reads",
    model: "set",
    operation: (at) => (at % 3 === 2 ? ["read", null] : at % 3 ? ["remove", at - 16] : ["add", at]),
  },
  {
    title: "a counter, with as many reads as additions",
    model: "counter",
    operation: (at) => (at % 2 === 1 ? ["read", null] : ["add", 1 + (at % 7)]),
  },
];

/** The clients' operations overlap. One change in 49 takes effect, but times out. */
function historyOf({ model, operation }: Shape, count: number): string {
  const lines: string[] = [];
  const endings: string[] = [];
  const elements = new Set<number | null>();
  let sum = 0;
  for (let at = 0; at < count; at++) {
    const [f, value] = operation(at, count);
    const event = { process: at % clients, f, value };
    if (endings.length === clients) lines.push(endings.shift()!);
    lines.push(JSON.stringify({ ...event, type: "invoke" }));
    if (f === "add") elements.add(value);
    if (f === "remove") elements.delete(value);
    sum += value ?? 0;
    const state = (): unknown => (model === "set" ? [...elements] : sum);
    const type = f !== "read" && at % 49 === 0 ? "info" : "ok";
    endings.push(JSON.stringify({ ...event, type, value: f === "read" ? state() : value }));
  }
  return [...lines, ...endings].join("\n");
}

function cpuMsOf(history: string, model: ModelName): number {
  const before = process.cpuUsage();
  const { problems, inconclusive } = checkHistory(history, model);
  if (problems.length > 0 || inconclusive !== null) throw new Error(problems[0] ?? inconclusive!);
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000;
}

for (const shape of shapes) {
  const histories = counts.map((count) => historyOf(shape, count));
  // The lengths take turns, so that a drift in the machine's speed affects both alike.
  const times = Array.from({ length: rounds }, () =>
    histories.map((history) => cpuMsOf(history, shape.model)),
  );
  const [shortMs, longMs] = histories.map((history, at) => {
    const median = times.map((round) => round[at]!).toSorted((a, b) => a - b)[(rounds - 1) / 2]!;
    const size = `${counts[at]} operations, ${(history.length / 1e6).toFixed(1)} MB`;
    process.stdout.write(`${shape.title}: ${size}: ${median.toFixed(0)} ms of CPU time\n`);
    return median;
  }) as [number, number];
  process.stdout.write(`  ${(longMs / shortMs).toFixed(1)} times as long\n`);
  if (longMs > ratioMax * shortMs || longMs >= cpuMsMax) process.exitCode = 1;
}
