/** `coterie maelstrom test` passes a correct solution of each workload, and names the anomaly of a classic wrong one. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { launcher, patient } from "../../support/testnet.ts";

const solutions = join(import.meta.dirname, "solutions.ts");
const short = "--seed 1 --time-limit 3 --recovery-time 2 --no-shrink --report report";
const partitions = "--node-count 3 --rate 50 --nemesis partition --nemesis-interval 0.5";
/** Uneven latency makes requests to the services interleave, however fast the machine is. */
const contention =
  "--node-count 2 --concurrency 3n --rate 200 --latency 10 --latency-dist exponential";

function run(workload: string, flags: string, variant: string) {
  const words = `maelstrom test -w ${workload} ${short} ${flags}`.split(" ");
  const program = ["--bin", process.execPath, "--", solutions, workload, variant];
  const { status, stdout, stderr } = spawnSync(process.execPath, [launcher, ...words, ...program], {
    cwd: temporaryFolder(),
    encoding: "utf8",
    timeout: 90_000,
  });
  return { status, said: `${stdout}${stderr}`.replaceAll(/\s+/g, " ") };
}

describe.each([
  ["echo", "--node-count 1 --rate 20", /an echo returned "Please echo 35"/],
  [
    "unique-ids",
    "--node-count 1 --concurrency 8 --rate 1000",
    /the id "n\d-\d+" was generated twice/,
  ],
  ["broadcast", partitions, /is missing/],
  ["g-set", partitions, /is missing/],
  ["g-counter", "--node-count 7 --rate 50", /wrong count/],
  ["pn-counter", partitions, /wrong count/],
  ["lin-kv", "--node-count 5 --rate 200", /stale (read|cas)|no order of/],
  ["kafka", contention, /offset \d+ holds two messages/],
  ["txn-rw-register", `${contention} --consistency-models read-committed`, /G1a/],
  [
    "txn-list-append",
    `${contention} --max-txn-length 1 --consistency-models read-committed`,
    /incompatible/,
  ],
])("%s", (workload, flags, anomaly) => {
  test("the correct solution passes", patient, () => {
    const { status, said } = run(workload, flags, "correct");
    expect(status, said).toBe(0);
  });

  test("the wrong solution fails with its anomaly", patient, () => {
    expect(run(workload, flags, "wrong")).toEqual({
      status: 1,
      said: expect.stringMatching(anomaly),
    });
  });
});
