/** `coterie/testnet` as a test runner uses it. */
import { execFile } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { killProcess } from "../../../src/host/process/process-tree.ts";
import { type Testnet, testnet } from "../../../testnet/index.ts";
import { nodeState, processesOf } from "../../../testnet/lab/processes/nodes.ts";
import { historyPath } from "../../../testnet/lab/record/history-file.ts";
import { readRecord } from "../../../testnet/lab/record/testnet.ts";
import { codedError } from "../../support/coded-error.ts";
import { until } from "../../../harness/daemon-process.ts";
import { needsUnix } from "../../support/skipping.ts";
import { patient } from "../../support/testnet.ts";
import { runMain } from "../run-command.ts";

const idle = { nodes: 2, net: "loopback", program: "exec sleep 600" } as const;
const exitsOnRequest = {
  ...idle,
  program: `cd "{folder}"; until [ -s code ]; do sleep 0.1; done; code=$(cat code); rm code; exit $code`,
};

const dirOf = (net: Testnet): string => dirname(net.dataDir(0));
const nodeOf = (net: Testnet, index: number) => readRecord(dirOf(net)).record.nodes[index]!;

async function exit(net: Testnet, node: number, code: number): Promise<void> {
  await net.exec(node, `echo ${code} > "{folder}/code"`);
  await until("the program has exited", () => nodeState(nodeOf(net, node)) === "ended");
}

beforeEach(() => needsUnix("sh"));

test("faults and timeouts work under fake timers", patient, async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  await using net = await testnet(idle);
  await Promise.all([net.kill(0), net.kill(1), net.partition(0)]);
  await net.heal({ all: true });
  expect(await net.exec(0, "sleep 600", { timeout: "50ms" })).toMatchObject({ code: null });
});

test(
  "converge and exec take timeoutMs and signal, and coterie runs a command",
  patient,
  async () => {
    await using net = await testnet({ nodes: 2 });
    await net.converge({ signal: AbortSignal.timeout(60_000) });
    await net.partition([0], [1]);
    expect(await net.coterie(0, "kv put k v")).toMatchObject({ code: 0 });
    expect(await net.coterie(0, "kv get k")).toMatchObject({ stdout: "v\n" });
    expect((await net.exec(0, "kv get k")).stderr).toContain("coterie(node, command)");
    const timedOut = await codedError(() => net.converge({ timeoutMs: 500 }), "TIMEOUT");
    const late = () => ({ signal: AbortSignal.timeout(500) });
    const aborted = await codedError(() => net.converge(late()), "ABORTED");
    for (const { message } of [timedOut, aborted]) expect(message).toMatch(/^no agreement .*: ./);
    expect(await net.exec(0, "sleep 600", { timeoutMs: 50 })).toMatchObject({ code: null });
    await codedError(() => net.exec(0, "sleep 600", { ...late(), timeoutMs: 600_000 }), "ABORTED");
    await codedError(() => net.converge({ timeoutMs: 5, timeout: "5s" }), "BAD_REQUEST");

    const number = 1_000 as never; // JavaScript allows a number in place of a time.
    const { hint } = await codedError(() => net.converge({ timeout: number }), "BAD_REQUEST");
    expect(hint).toContain("timeoutMs");
    await codedError(() => net.chaos({ for: number }), "USAGE");
    expect(await codedError(() => net.link(0, 1, { latency: number }), "USAGE")).toMatchObject({
      message: 'the option latency cannot be "1000"',
      hint: expect.stringContaining("It must be a time"),
    });
  },
);

test("exec returns all output, or says that there is too much", patient, async () => {
  await using net = await testnet(idle);
  expect((await net.exec(0, "yes | head -c 3000000")).stdout.length).toBe(3_000_000);
  expect((await net.exec(0, "echo 'é\u2028'")).stdout).toBe("é\u2028\n");
  await codedError(() => net.exec(0, "yes"), "TOO_LARGE");
});

test(
  "a crashed program fails the test even after a restart, but a finished one does not",
  patient,
  async () => {
    await using net = await testnet(exitsOnRequest);
    const dir = dirOf(net);
    await exit(net, 0, 0);
    await exit(net, 1, 3);
    await net.start(1);
    const { message } = await codedError(() => net.stop(), "SCENARIO_FAILED");
    expect(message).toBe("the program on node 1 crashed with exit code 3");
    expect(existsSync(dir)).toBe(false);
  },
);

test("a test can allow crashes, and a history that proves nothing", patient, async () => {
  await using net = await testnet({ ...exitsOnRequest, allowCrashes: true });
  await exit(net, 0, 1);
  writeFileSync(historyPath(dirOf(net)), '{"process":0,"type":"invoke","f":"read"}\n');
  expect(() => net.check("register")).toThrow("inconclusive: no operation succeeded");
  net.check("register", { allowInconclusive: true });
});

test(
  "a crashed daemon fails converge and check, but one that was shut down does not",
  patient,
  async () => {
    await using net = await testnet({ nodes: 2 });
    process.kill(nodeOf(net, 1).process!.pid, "SIGTERM");
    await until("the daemon has exited", () => nodeState(nodeOf(net, 1)) === "ended");
    await net.converge();
    await net.start(1);
    await Promise.all(processesOf(nodeOf(net, 1)).map(killProcess));
    const crash = "the daemon on node 1 crashed";
    await expect(runMain(["converge", "--dir", dirOf(net)])).rejects.toThrow(crash);
    expect(await runMain(["converge", "0", "--dir", dirOf(net)])).toMatchObject({ code: 0 });
    expect(() => net.check("register")).toThrow(crash);
    await expect(net.converge()).rejects.toThrow(crash);
  },
);

test("a daemon that crashes during chaos fails it before it is restarted", patient, async () => {
  await using net = await testnet({ nodes: 2 });
  const { pid } = nodeOf(net, 1).process!;
  const eventually = `if mkdir "$COTERIE_DATA_DIR/once"; then kill -9 ${pid}; fi`;
  await expect(
    net.chaos({ seed: 1, for: "2s", rate: 1, faults: "kill", eventually }),
  ).rejects.toThrow("seed 1: the daemons keep running: the daemon on node 1 crashed");
});

test("a script that forgets to stop its testnet exits, and the testnet ends", patient, async () => {
  const script = `import { testnet } from "coterie/testnet";
    console.log((await testnet(${JSON.stringify(idle)})).dataDir(0));`;
  const cwd = join(import.meta.dirname, "../../..");
  const words = ["--input-type=module", "-e", script];
  const { stdout } = await promisify(execFile)(process.execPath, words, { cwd });
  expect(stdout).toContain("node-0");
  await until("the testnet is gone", () => !existsSync(dirname(stdout)));
});
