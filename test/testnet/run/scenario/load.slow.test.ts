/** The steps that write to daemons and judge them, in scenario files. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { CommandContext } from "../../../../src/cli/context.ts";
import { processIo } from "../../../../src/cli/output.ts";
import { killProcess } from "../../../../src/host/process/process-tree.ts";
import { parseScenario } from "../../../../testnet/run/scenario/parse.ts";
import type { StepResult } from "../../../../testnet/run/scenario/recorder.ts";
import { runScenario } from "../../../../testnet/run/scenario/run-scenario.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { launcher, patient, startTestnet, type Testnet } from "../../../support/testnet.ts";
import { start } from "../../start-command.ts";

async function runSteps(
  { dir }: Testnet,
  steps: string,
  onDone?: (step: StepResult) => Promise<void>,
) {
  const call = new CommandContext({ ...processIo(), script: launcher }, {});
  const scenario = parseScenario("s.toml", `nodes = 1\nstep = [${steps}]`);
  const { signal } = new AbortController();
  return runScenario(call, scenario, { dir, isUp: true, signal, onDone });
}

test.each([
  ["crashed", ({ processes }: Stoppable) => killProcess(processes[0]!)],
  ["exited by itself", ({ testnet }: Stoppable) => testnet.run("exec", "0", "--", "down")],
])("a daemon that has %s fails the run before a restart hides it", patient, async (what, stop) => {
  const testnet = await startTestnet(1);
  const report = await runSteps(
    testnet,
    '{ wait = "1ms" }, { testnet = "start 0" }',
    async ({ kind }) => {
      if (kind !== "wait") return;
      await stop({ testnet, processes: testnet.processes() });
      await expect.poll(() => testnet.live()).toEqual([]);
    },
  );
  expect(report.steps.at(-1)).toMatchObject({
    ok: false,
    seen: expect.stringContaining(`node 0 ${what}`),
  });
});

type Stoppable = {
  readonly testnet: Testnet;
  readonly processes: ReturnType<Testnet["processes"]>;
};

test("writes before a partition prove nothing about it", patient, async () => {
  needsUnix("signals");
  const testnet = await startTestnet(1);
  const steps = `{ load = "prepare" }, { testnet = "pause 0" }, { load = "start", count = 2, for = "1ms" },
    { load = "stop", on-failure = "continue" }, { testnet = "resume 0" }, { expect = "nothing lost" }`;
  const report = await runSteps(testnet, steps);
  expect(report.steps.flatMap(({ inconclusive, seen }) => (inconclusive ? seen : []))).toEqual([
    "no write was acknowledged during the partition",
    "no write to public data was acknowledged during a partition",
  ]);
});

test("a node that takes no write makes the run inconclusive", patient, async () => {
  needsUnix("signals");
  const testnet = await startTestnet(1);
  rmSync(testnet.record.nodes[0]!.socketPath!);
  const report = await runSteps(testnet, '{ expect = "writable", within = "200ms" }');
  expect(report.inconclusive).toContain("node 0 acknowledged no write to public data");
});

test("on-failure lets a scenario go on, and only `warn` lets it pass", patient, async () => {
  const testnet = await startTestnet(1);
  const after = (onFailure: string) =>
    runSteps(testnet, `{ load = "stop", on-failure = "${onFailure}" }, { wait = "1ms" }`);
  expect(await after("continue")).toMatchObject({
    ok: false,
    steps: [{ ok: false }, { ok: true }],
  });
  const warnings = ["load stop failed: none is running"];
  expect(await after("warn")).toMatchObject({ ok: true, steps: [{ warnings }, { ok: true }] });
});

test("chaos is a step too", patient, async () => {
  const file = join(temporaryFolder(), "s.toml");
  writeFileSync(file, 'nodes = 2\nstep = [{ testnet = "chaos --for 1s --seed 1 --data public" }]');
  expect(await start(["run", file]).ended).toMatchObject({ code: 0 });
});
