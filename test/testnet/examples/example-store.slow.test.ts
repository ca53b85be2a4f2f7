/** `--faults all` finds each bug of the example store with a recorded seed. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { quote } from "../../../src/cli/next-steps.ts";
import { tmpdirForPower } from "../../../testnet/lab/faults/power.ts";
import { parseFaultKinds, randomFaults } from "../../../testnet/lab/faults/random-faults.ts";
import { powerObstacle } from "../../../testnet/lab/faults/unflushed.ts";
import { temporaryTestnetDir } from "../../../testnet/run/steps/temporary-testnet.ts";
import { randomScenario } from "../../../testnet/run/scenario/random-scenario.ts";
import { codedError } from "../../support/coded-error.ts";
import { namespacesRefusal } from "../../support/namespaces.ts";
import { needsProgram, skipFor } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { patient } from "../../support/testnet.ts";
import { runMain } from "../run-command.ts";

const example = (name: string) =>
  `python3 ${quote(join(import.meta.dirname, "../../../examples/partition-tests", name))}`;

/** The first fault of one seed is a power failure of all nodes, and that of the other a partition. */
const powerSeed = 5;
const partitionSeed = 14;
/**
 * The clients choose keys at random, so some bugs show in only a few partitions. These get a long
 * schedule with many, which ends at the first finding.
 */
const manyPartitionsSeed = 866;

beforeEach(async (context) => {
  needsProgram(context, "python3");
  skipFor((await namespacesRefusal()) ?? powerObstacle(tmpdirForPower()));
});

/** Runs the scenario that `testnet test` writes, since shrinking a failure would take minutes. */
function runStore(bug: string, seed: number, forMs: number) {
  const program = `${example("client.py")} & exec ${example("store.py")} ${bug}`;
  const checks = { always: [], eventually: [], eventuallyMs: 15_000, model: "register" } as const;
  const kinds = parseFaultKinds("all");
  const faults = randomFaults({ seed, nodes: 3, forMs, perMinute: 30, kinds });
  const report = temporaryFolder();
  const file = join(report, "store.toml");
  writeFileSync(
    file,
    randomScenario({ nodes: 3, program, daemon: false, ...checks }, faults, forMs),
  );
  const dir = temporaryTestnetDir({ power: true });
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return runMain(["run", file, "--report", report, "--dir", dir, "--json"]);
}

test.for([
  ["no-fsync", powerSeed, 30_000, "model register: key"],
  ["no-persistence", powerSeed, 30_000, "model register: key"],
  ["stale-lock", powerSeed, 30_000, "FileExistsError"],
  ["local-reads", partitionSeed, 30_000, "model register: key"],
  ["wrong-quorum", partitionSeed, 30_000, "model register: key"],
  ["early-ack", manyPartitionsSeed, 240_000, "model register: key"],
  ["local-version", manyPartitionsSeed, 240_000, "model register: key"],
  ["stuck-after-heal", partitionSeed, 5_000, "no success since the faults ended"],
] as const)("%s is found with seed %i", patient, async ([bug, seed, forMs, finding]) => {
  const { message } = await codedError(() => runStore(bug, seed, forMs), "SCENARIO_FAILED");
  expect(message).toContain(finding);
});

test.for([powerSeed, partitionSeed])("the correct store passes seed %i", patient, async (seed) => {
  const { code, out } = await runStore("", seed, 6_000);
  expect(code).toBe(0);
  const kinds = new Set(JSON.parse(out).faults.map(({ kind }: { kind: string }) => kind));
  expect([...kinds]).toEqual([seed === powerSeed ? "kill" : "partition"]);
});

test.for([
  ["no server", "exec sleep 99"],
  ["a server on the wrong address", `COTERIE_ADDRESS=127.0.0.1 exec ${example("store.py")}`],
])("the client with %s is inconclusive", patient, async ([, server]) => {
  const program = ["--program", `${example("client.py")} & ${server}`, "--model", "register"];
  const words = ["test", ...program, "--timeout", "10s", "--report", temporaryFolder()];
  const { message } = await codedError(() => runMain(words), "INCONCLUSIVE");
  expect(message).toContain("no operation succeeded");
});
