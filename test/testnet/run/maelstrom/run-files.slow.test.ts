/** What a run leaves for debugging, however it ends. */
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { scriptOf } from "../../../../src/host/platform/shell.ts";
import { identify } from "../../../../src/host/process/process-tree.ts";
import { parseHistory } from "../../../../testnet/judge/checkers/history.ts";
import { wordsWithOverrides } from "../../../support/overridden-flags.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { patient } from "../../../support/testnet.ts";
import { start } from "../../start-command.ts";

const program = scriptOf([process.execPath, join(import.meta.dirname, "program.ts")]);
const echo = "-w echo --node-count 1";
const read = (...path: string[]) => readFileSync(join(...path), "utf8");

async function run(flags: string, script = program) {
  needsUnix("sh");
  const words = `test --seed 1 --time-limit 1 --rate 50 --recovery-time 0.1 ${flags} --bin /bin/sh -- -c`;
  const { cwd, ended } = start([...wordsWithOverrides(words), script], "maelstrom");
  return { ...(await ended), cwd, latest: join(cwd, "coterie-report", "latest") };
}

test("a pass leaves whole logs, the history, the journal and a diagram", patient, async () => {
  const { code, said, latest, seed } = await run(echo, `seq 100000 >&2; ${program}`);
  expect(code, said).toBe(0);
  expect(said).toContain("coterie-report/latest");
  expect(read(latest, "node-logs/n0.log").trimEnd().split("\n")).toHaveLength(100_000);
  expect(read(latest, "history.jsonl")).toBe(read(`${seed}.jsonl`));
  expect(read(latest, "messages.jsonl")).toContain('"type":"echo_ok"');
  for (const page of [read(latest, "messages.html"), read(`${seed}.html`)])
    expect(page).toContain(">echo_ok</text>");
});

test("a log that is cut keeps both ends, and the summary says so", patient, async () => {
  const flood = "(echo first; head -c 70000000 /dev/zero; echo last) >&2";
  const { said, latest } = await run(echo, `${flood}; ${program}`);
  expect(said).toContain("n0.log was cut at 64");
  expect(read(latest, "node-logs/n0.log.first").slice(0, 5)).toBe("first");
  expect(read(latest, "node-logs/n0.log").slice(-5)).toBe("last\n");
  expect(statSync(join(latest, "node-logs/n0.log.first")).size).toBeLessThanOrEqual(2 ** 26);
});

test("two runs of one seed at once keep their own files", patient, async () => {
  const folder = temporaryFolder();
  await Promise.all(
    ["a", "b"].map((name) => run(`${echo} --report ${folder}`, `echo ${name} >&2; ${program}`)),
  );
  const logs = readdirSync(join(folder, "runs")).map((name) =>
    read(folder, "runs", name, "node-logs/n0.log"),
  );
  expect(logs.toSorted()).toEqual(["a\n", "b\n"]);
  expect(logs).toContain(read(folder, "latest/node-logs/n0.log"));
});

test("reducing a failure keeps the run that found it", patient, async () => {
  const { said, latest, cwd, seed } = await run(
    "-w echo --node-count 2 --nemesis partition",
    `${program} wrong`,
  );
  expect(said).toContain("files of the reduced run");
  expect(read(latest, "scenario.toml")).toContain('"partition ');
  expect(read(`${seed}.toml`)).not.toContain('"partition ');
  expect(readdirSync(join(cwd, "coterie-report/runs"))).toHaveLength(2);
});

test("--json has the figures and the files", patient, async () => {
  const { said } = await run(`${echo} --json`);
  expect(JSON.parse(said.slice(said.indexOf("{"))).runs).toMatchObject([
    { seed: 1, gossip: { availability: 1, messagesPerOperation: 0 }, files: { cuts: [] } },
  ]);
});

test("a counter gets no stable latency, since nobody measured it", patient, async () => {
  const { code, said } = await run("-w g-counter --node-count 1");
  expect(code, said).toBe(0);
  expect(said).not.toContain("stable latency");
});

test("injecting faults does not extend the time limit", patient, async () => {
  const { seed } = await run(
    "-w echo --node-count 3 --time-limit 4 --nemesis kill,pause --nemesis-interval 0.1 --request-timeout 0.1 --no-shrink",
  );
  const { steps } = JSON.parse(read(`${seed}.json`)) as { steps: { kind: string }[] };
  expect(steps.some(({ kind }) => kind === "testnet")).toBe(true);
  // Each node may get one more request after the faults.
  const times = parseHistory(read(`${seed}.jsonl`))
    .slice(0, -3)
    .map(({ startTime }) => startTime!);
  expect(times.at(-1)! - times[0]!).toBeLessThan(4_400);
});

/** For each key, the search must try all orders of many concurrent operations before it can refute the two last reads. */
function hardHistory(): string {
  const events = Array.from({ length: 500 }, (_, key) => [
    ...["invoke", "ok"].flatMap((type) =>
      Array.from({ length: 14 }, (_unused, process) => ({
        process,
        type,
        f: "write",
        key,
        value: process % 7,
      })),
    ),
    ...[0, 1, 2, 3, 4, 5, 6].flatMap((value) =>
      ["invoke", "ok"].map((type) => ({ process: 0, type, f: "read", key, value })),
    ),
  ]);
  return events
    .flat()
    .map((event) => `${JSON.stringify(event)}\n`)
    .join("");
}

test.each([
  ["SIGINT", 130],
  ["SIGTERM", 143],
] as const)(
  "a long check shows progress, and %s ends it with the history saved",
  patient,
  async (signal, exitCode) => {
    needsUnix("signals");
    const folder = temporaryFolder();
    const history = hardHistory();
    writeFileSync(join(folder, "history"), history);
    const stubborn = `trap '' TERM; cat ${folder}/history >>$COTERIE_HISTORY; echo $$ >${folder}/pid; exec sleep 600`;
    const steps = `step = [{ run = "test -s ${folder}/pid", eventually = "60s" }, { model = "register" }]`;
    writeFileSync(
      join(folder, "long.toml"),
      `nodes = 1\nnet = "loopback"\nprogram = "${stubborn}"\n${steps}`,
    );
    const { child, cwd, said, ended } = start(["run", join(folder, "long.toml")]);
    await expect.poll(said, { timeout: 30_000 }).toContain("still checking the history");
    const signalledAt = performance.now();
    child.kill(signal);
    expect((await ended).code).toBe(exitCode);
    // The margin is for a busy machine.
    expect(performance.now() - signalledAt).toBeLessThan(4_000);
    expect(read(cwd, "coterie-report/latest/history.jsonl") === history).toBe(true);
    expect(identify(Number(read(folder, "pid")))).toBeUndefined();
  },
);
