/** Testnet commands inside the steps of a scenario, which run in the testnet's namespaces. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { toolEnvironment } from "../../../../testnet/lab/netns/namespaces.ts";
import type { ScenarioReport } from "../../../../testnet/run/scenario/recorder.ts";
import { namespacesRefusal } from "../../../support/namespaces.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { launcher, patient } from "../../../support/testnet.ts";

const has = (tool: string): boolean =>
  spawnSync(tool, ["--version"], { env: toolEnvironment(process.env) }).error === undefined;
const node = (path: string): string => `'${process.execPath}' '${path}'`;
const script = (name: string): string => node(join(import.meta.dirname, name));
const step = (command: string, more = ""): string =>
  `[[step]]\nrun = ${JSON.stringify(command)}\n${more}`;

/** Runs a scenario that must pass, in a folder with these shell scripts. Returns the labels of the faults that its report draws. */
function faultsOf(lines: readonly string[], scripts: Record<string, string> = {}): string[] {
  const cwd = temporaryFolder();
  const all = { coterie: `exec ${node(launcher)} "$@"`, leader: "echo 1", ...scripts };
  for (const [name, text] of Object.entries(all))
    writeFileSync(join(cwd, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  writeFileSync(join(cwd, "steps.toml"), lines.join("\n"));
  const env = { ...process.env, PATH: `${cwd}:${process.env["PATH"]}` };
  const words = ["testnet", "run", "steps.toml", "--json"];
  const { status, stdout, stderr } = spawnSync("coterie", words, { cwd, env, encoding: "utf8" });
  expect(status, stdout + stderr).toBe(0);
  return (JSON.parse(stdout) as ScenarioReport).faults.map(({ label }) => label);
}

test.for(["", "on = 1"])(
  "a step injects every kind of fault: %j",
  patient,
  async (on, { skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    skip(!has("faketime"), "libfaketime is not installed");
    const ids = join(temporaryFolder(), "ids");
    const program = `id -u >>'${ids}'; ${script("echo-server.ts")} {index} {addresses}`;
    const ask = `coterie testnet exec 0 --program -- ${script("echo-client.ts")} 10.77.0.2 1`;
    const answers = step(`${ask} | grep '^[0-9]'`, `${on}\neventually = "30s"`);
    const run = (words: string): string => step(`coterie testnet ${words}`, on);
    const faults = faultsOf([
      `nodes = 3\nprogram = ${JSON.stringify(program)}`,
      answers,
      run("partition $(./leader)"),
      step(`${ask} | grep silent`, on),
      run("heal"),
      run("link 0 1 --latency 5ms"),
      answers,
      run("pause 1"),
      run("resume 1"),
      run("kill 1"),
      run("start 1"),
      answers,
      step("test $(grep -c node-1 /etc/hosts) = 1", "on = 1"),
      '[[step]]\ntestnet = "clock 1 +1h"',
      run("clock 2 +10s"),
      run("heal --all"),
    ]);
    expect(faults).toEqual([
      "partition 1 | 0,2",
      "link 0 ↔ 1: latency 5 ms",
      "pause 1",
      "kill 1",
      "clock 1: +3600s",
      "clock 2: +10s",
    ]);
    expect(readFileSync(ids, "utf8")).toBe(`${process.getuid?.() || 65_534}\n`.repeat(4));
  },
);

test("a daemon that a step on a node starts has the right time", patient, async ({ skip }) => {
  const reason = await namespacesRefusal();
  skip(reason !== undefined, reason);
  skip(!has("faketime"), "libfaketime is not installed");
  const faults = faultsOf([
    'nodes = 2\nprogram = "sleep 600"\ndaemon = true',
    '[[step]]\ntestnet = "clock 0 +1h"',
    step("coterie testnet kill 1 && coterie testnet start 1", "on = 0"),
    step(
      'grep -c libfaketime /proc/$(cat "$COTERIE_DATA_DIR/lock.pid")/maps | grep -x 0',
      "on = 1",
    ),
  ]);
  expect(faults).toEqual(["clock 0: +3600s", "kill 1"]);
});

test.for(["netns", "loopback"])(
  "a step reaches Maelstrom's router: %s",
  patient,
  async (net, { skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    const program = `${script("../../../../harness/maelstrom/solutions.ts")} echo`;
    const faults = faultsOf([
      `nodes = 2\nnet = "${net}"\nmaelstrom = "echo"\nprogram = ${JSON.stringify(program)}`,
      '[[step]]\nready = "30s"',
      ...["partition 1", "kill 1", "heal --all"].map((words) =>
        step(`coterie testnet ${words}`, "on = 0"),
      ),
    ]);
    expect(faults).toEqual(["partition 1 | 0", "kill 1"]);
  },
);

test(
  "a partition that only some nodes apply is undone, and never drawn",
  patient,
  async ({ skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    skip(!has("nft"), "nft is not installed");
    // Node 0 takes long enough to fail for the recorder to look several times.
    const refuse = "if [ -e broken ] && ip address | grep -q 10.77.0.1/; then sleep 1; exit 1; fi";
    const program = `${script("echo-server.ts")} {index} {addresses}`;
    const ask = `${script("echo-client.ts")} 10.77.0.2 1 | grep '^[0-9]'`;
    const faults = faultsOf(
      [
        `nodes = 3\nprogram = ${JSON.stringify(program)}`,
        step("touch broken; coterie testnet partition 1; test $? = 5"),
        step("coterie testnet status --json | grep '\"partition\": *null'"),
        step(ask, 'on = 2\neventually = "10s"'),
      ],
      { nft: `${refuse}\nPATH=\${PATH#*:} exec nft "$@"` },
    );
    expect(faults).toEqual([]);
  },
);
