/** Faults that are aimed at the leader, and Sentinel's known loss. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "smol-toml";
import { expect, test } from "vitest";
import { namespacesRefusal } from "../../../support/namespaces.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { patient } from "../../../support/testnet.ts";
import { start } from "../../start-command.ts";

function runWithLeader(leader: string) {
  const file = join(temporaryFolder(), "file.toml");
  const step = [{ testnet: "partition leader" }, { wait: "1s" }, { testnet: "heal" }];
  writeFileSync(file, stringify({ nodes: 3, net: "loopback", program: "sleep 600", leader, step }));
  return start(["run", file]).ended;
}

test(
  "a step waits for the election, and cuts off the node that the command names",
  patient,
  async () => {
    const { code, said } = await runWithLeader("test -e elected && echo node-2; touch elected");
    expect(said).toContain("partition leader: the leader was node 2");
    expect(said).toMatch(/longest partition: \d+\.\d s; nodes never isolated: 0-1/);
    expect(code).toBe(0);
  },
);

test(
  "a leader's command that cannot run makes the run inconclusive, without a cut",
  patient,
  async () => {
    const { code, said, last } = await runWithLeader("./missing");
    expect(last).toMatch(/is inconclusive: the leader is unknown: its command exited with 127/);
    expect(said).not.toContain("the leader was");
    expect(code).toBe(1);
  },
);

test("Sentinel loses acknowledged writes when its master is cut off", patient, async ({ skip }) => {
  const reason = await namespacesRefusal();
  skip(reason !== undefined, reason);
  skip(spawnSync("redis-server", ["--version"]).status !== 0, "redis-server is not installed");
  const script = `python3 '${join(import.meta.dirname, "../../../../examples/partition-tests/sentinel.py")}'`;
  const words = [
    "--program",
    script,
    "--leader",
    `${script} leader`,
    "--model",
    "set",
    "--no-shrink",
  ];
  const { code, said, last } = await start(["test", ...words, "--seed", "1"]).ended;
  expect(last).toMatch(/is missing from .*with partition leader/);
  expect(said).toMatch(/\b[1-9]\d* lost/);
  expect(code).toBe(1);
});
