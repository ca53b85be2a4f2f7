/** `coterie maelstrom test` passes a correct solution of each workload, and names the anomaly of a classic wrong one. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { wordsWithOverrides } from "../../../support/overridden-flags.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { launcher, patient } from "../../../support/testnet.ts";
import type { Bug } from "../../../../harness/maelstrom/solutions/bugs.ts";

const solutions = join(import.meta.dirname, "../../../../harness/maelstrom/solutions.ts");
/** `MAELSTROM_SEEDS=20` looks harder for false alarms. */
const seeds = Array.from(
  { length: Number(process.env["MAELSTROM_SEEDS"] ?? 2) },
  (_, at) => at + 1,
);
const short = "--time-limit 3 --recovery-time 2 --no-shrink --report report";
const partitions = "--node-count 3 --rate 50 --nemesis partition --nemesis-interval 0.5";
/** These partitions outlast an election. */
const failovers =
  "--node-count 3 --concurrency 4n --rate 200 --time-limit 8 --nemesis partition --nemesis-interval 2";
/** Uneven latency makes requests to the services interleave, however fast the machine is. */
const contention =
  "--node-count 2 --concurrency 3n --rate 200 --latency 10 --latency-dist exponential";

function run(workload: string, flags: string, bug?: Bug) {
  const words = wordsWithOverrides(`maelstrom test -w ${workload} ${short} ${flags}`);
  const program = ["--bin", process.execPath, "--", solutions, workload, ...(bug ? [bug] : [])];
  const { status, stdout, stderr } = spawnSync(process.execPath, [launcher, ...words, ...program], {
    cwd: temporaryFolder(),
    encoding: "utf8",
    timeout: 90_000,
  });
  return { status, said: `${stdout}${stderr}`.replaceAll(/\s+/g, " ") };
}

describe.each<[workload: string, flags: string, bug: Bug, anomaly: RegExp]>([
  ["echo", "--node-count 1 --rate 20", "echo-request", /an echo returned \{/],
  [
    "unique-ids",
    "--node-count 1 --concurrency 8 --rate 1000",
    "id-from-clock",
    /the id "n\d-\d+" was generated twice/,
  ],
  ["broadcast", partitions, "no-retry", /is missing/],
  ["g-set", partitions, "replaces-set", /is missing/],
  ["g-counter", "--node-count 7 --rate 50", "stale-sum", /wrong count/],
  ["g-counter", partitions, "resent-delta-counts-twice", /wrong count/],
  ["pn-counter", partitions, "one-total", /wrong count/],
  ["lin-kv", failovers, "cas-creates-key", /nobody had written|stale (read|cas)|no order of/],
  ["kafka", contention, "send-without-cas", /offset \d+ holds two messages/],
  [
    "txn-rw-register",
    `${partitions} ${contention} --consistency-models read-committed`,
    "abort-keeps-writes",
    /G1a/,
  ],
  ["txn-list-append", contention, "commit-without-cas", /incompatible/],
])("%s", (workload, flags, bug, anomaly) => {
  test.each(seeds)("the correct solution passes without a warning, seed %i", patient, (seed) => {
    const { status, said } = run(workload, `${flags} --strict --seed ${seed}`);
    expect(status, said).toBe(0);
  });

  test("the wrong solution fails with its anomaly", patient, () => {
    expect(run(workload, `${flags} --seed 1`, bug)).toEqual({
      status: 1,
      said: expect.stringMatching(anomaly),
    });
  });
});

test.each<[workload: string, flags: string, bug: Bug, anomaly: RegExp]>([
  ["broadcast", "--node-count 1", "reused-body", /Maelstrom would refuse a reply to broadcast/],
  ["kafka", "--node-count 1 --rate 200", "commit-forgotten", /a committed offset was lost/],
  [
    "txn-rw-register",
    "--node-count 2 --rate 200 --consistency-models read-committed",
    "no-replication",
    /acknowledged writes were lost.*replicas differ/,
  ],
])("%s with %s fails for the bug %s", patient, (workload, flags, bug, anomaly) => {
  expect(run(workload, `${flags} --seed 1`, bug)).toEqual({
    status: 1,
    said: expect.stringMatching(anomaly),
  });
});
