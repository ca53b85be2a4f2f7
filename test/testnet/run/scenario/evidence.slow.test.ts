/** Runs that prove nothing do not pass. The clients are shell loops that make up their answers. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "smol-toml";
import { expect, test } from "vitest";
import { until } from "../../../../harness/daemon-process.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { patient } from "../../../support/testnet.ts";
import { start } from "../../start-command.ts";

/** Defines `pair OUTCOME [VALUE]`, which records a write of 1 and a read. */
const client = `
  event() { printf '{"process":%s,"type":"%s","f":"%s","value":%s}\\n' $COTERIE_INDEX $1 $2 $3 >>"$COTERIE_HISTORY"; }
  pair() { event invoke write 1; event $1 write 1; event invoke read null; event $1 read \${2:-1}; }
`;
const restart = [{ testnet: "kill 1" }, { testnet: "start 1" }];
/** A short run that has faults. */
const short = "--seed 1 --for 200ms --rate 400 --faults partition";

function startTest(program: string, options: string) {
  return start(["test", "--net", "loopback", "--program", client + program, ...options.split(" ")]);
}

function runFile(program: string, step: readonly object[], settings: object = {}) {
  const file = join(temporaryFolder(), "file.toml");
  writeFileSync(
    file,
    stringify({ nodes: 2, net: "loopback", program: client + program, ...settings, step }),
  );
  return start(["run", file]).ended;
}

test("clients without a server are inconclusive, also in the replay", patient, async () => {
  const program = "echo refused; while :; do pair fail; sleep 0.2; done";
  const { code, said, last, seed } = await startTest(
    program,
    `--model register --timeout 4s ${short}`,
  ).ended;
  expect(last).toMatch(/seed 1 is inconclusive: no operation succeeded .*seed-1\.html$/);
  expect(said).toContain("log of nodes 0-2:\n  refused");
  expect(said).toContain("faults not tried: partition\n");
  expect(code).toBe(1);
  const replay = await start(["run", `${seed}.toml`]).ended;
  expect(replay.last).toContain("is inconclusive: no operation succeeded");
  const allowed = await start(["run", `${seed}.toml`, "--allow-inconclusive"]).ended;
  expect(allowed.last).toContain("inconclusive");
  expect(allowed.code).toBe(0);
});

test("clients that crash after ten operations are inconclusive", patient, async () => {
  const program = "for i in 1 2 3 4 5; do pair ok; done; exec sleep 600";
  const done = { run: 'test $(wc -l <"$COTERIE_HISTORY") -eq 40', eventually: "60s" };
  const steps = [done, { testnet: "partition 0 1" }, { testnet: "heal" }, { model: "register" }];
  const { last } = await runFile(program, steps, { recovery: "200ms" });
  expect(last).toContain("inconclusive: no operation began after the faults");
});

test("a scenario that drives its own clients passes", patient, async () => {
  const operate = { run: `${client} pair ok`, on: 0 };
  const steps = [{ testnet: "partition 0 1" }, operate, { testnet: "heal" }, { model: "register" }];
  const { code, said } = await runFile("exec sleep 600", steps);
  expect(code, said).toBe(0);
});

test("a program that cannot restart fails", patient, async () => {
  const program = 'mkdir "$COTERIE_FOLDER/lock" || { sleep 1; exit 1; }; exec sleep 600';
  const locked = { run: 'test -d "$COTERIE_FOLDER/lock"', on: 1, eventually: "60s" };
  const { last } = await runFile(program, [locked, ...restart]);
  expect(last).toMatch(/the program on node.1 exited/);
});

test("a node that never serves again fails, although another does", patient, async () => {
  const program = `outcome=ok; test -d "$COTERIE_FOLDER/used" && outcome=fail
    while :; do pair $outcome; mkdir -p "$COTERIE_FOLDER/used"; sleep 0.2; done`;
  const used = { run: 'test -d "$COTERIE_FOLDER/used"', on: 1, eventually: "60s" };
  const { last } = await runFile(program, [used, ...restart, { model: "register" }], {
    recovery: "2s",
  });
  expect(last).toContain("recovery: no success since the faults ended for process 1;");
});

test(
  "--last-reads accepts an earlier wrong read, and clients may finish early",
  patient,
  async () => {
    const program =
      "[ {index} = 1 ] && event invoke write 7 && event ok write 7; pair ok 7; pair ok; while [ {index} = 0 ]; do pair ok; sleep 0.2; done; exec sleep 600";
    const { said, last } = await startTest(program, `--model register --last-reads ${short}`).ended;
    expect(last, said).toMatch(/^all checks held; see .*seed-1\.html$/);
    expect(said).toMatch(/^\d+ operations \(\d+ ok, 0 failed, \d unknown\)$/m);
  },
);

test("a run without faults is inconclusive", patient, async () => {
  const { last } = await startTest("exec sleep 600", "--eventually true --seed 1 --for 1ms").ended;
  expect(last).toContain("inconclusive: no fault was injected");
});

test("a check that does not exist fails long before its deadline", patient, async () => {
  const { last } = await startTest("exec sleep 600", "--eventually ./missing --timeout 1h").ended;
  expect(last).toContain("exit code 127");
});

test("a program that exits late by itself is not blamed on a fault", patient, async () => {
  const options = "--eventually true --faults link --seed 1 --rate 10 --repeat 1";
  const { last } = await startTest("sleep 13; exit 1", options).ended;
  expect(last).toMatch(/without faults, 1 of 1 run failed; .*seed-1\.toml --repeat 3$/);
});

test("the last line names the report after Ctrl-C", patient, async () => {
  const { child, ended, said } = startTest(
    "exec sleep 600",
    "--eventually true --seed 1 --for 10m --rate 1",
  );
  await until("the test has begun", () => said().includes("eventually true"));
  child.kill("SIGINT");
  const { code, last, seed } = await ended;
  expect(last).toMatch(/^interrupted; see .*seed-1\.html$/);
  expect(readFileSync(`${seed}.json`, "utf8")).toContain('"inconclusive": "interrupted"');
  expect(code).toBe(130);
});

test("a daemon that crashed fails the scenario before a step restarts it", patient, async () => {
  const crash = { run: 'kill -9 $(cat "$COTERIE_DATA_DIR/lock.pid")' };
  const gone = {
    run: `! ps -o stat= -p $(cat "$COTERIE_DATA_DIR/lock.pid") | grep -qv Z`,
    eventually: "60s",
  };
  const steps = [crash, gone, { testnet: "heal --all" }];
  const { last } = await runFile("exec sleep 600", steps, { nodes: 1, daemon: true });
  expect(last).toMatch(/the daemon on node.0 crashed/);
});

test("a malformed history neither fails the program nor passes", patient, async () => {
  const program = "while :; do event invoke add null; event ok add 1; sleep 0.2; done";
  const options = `--model set --timeout 1s --allow-inconclusive ${short}`;
  const { code, said, last } = await startTest(program, options).ended;
  expect(last).toMatch(
    /is inconclusive: line \d+ of the history: .*correct what the clients record/,
  );
  expect(said).not.toMatch(/trying each fault|acknowledged/);
  expect(code).toBe(1);
});

test("the writes to independent sets are counted by key", patient, async () => {
  const program = `event invoke add '["k",1]'; event ok add '["k",1]'
    while :; do event invoke read '["k",null]'; event ok read '["k",[1,1]]'; sleep 0.2; done`;
  const step = [
    { model: "set", independent: true, eventually: "20s", always: true },
    { wait: "60s" },
  ];
  const { said } = await runFile(program, step);
  expect(said).toContain("1 of 1 write acknowledged: 0 lost, 0 only late, 1 duplicated");
});
