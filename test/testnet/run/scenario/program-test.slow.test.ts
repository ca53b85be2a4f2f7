/** Random faults and checks for a program of the user, by the command and by the library. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { CommandContext } from "../../../../src/cli/context.ts";
import { processIo } from "../../../../src/cli/output.ts";
import { testnet } from "../../../../testnet/index.ts";
import { testProgram } from "../../../../testnet/run/scenario/program-test.ts";
import {
  type ProgramTest,
  randomScenario,
} from "../../../../testnet/run/scenario/random-scenario.ts";
import { toCoterieError } from "../../../../src/core/errors.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { namespacesRefusal } from "../../../support/namespaces.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { launcher, patient } from "../../../support/testnet.ts";
import { codedError } from "../../../support/coded-error.ts";
import { runMain } from "../../run-command.ts";

const program = `'${process.execPath}' '${join(import.meta.dirname, "../../lab/netns/election.ts")}'`;
const hasLeader = "grep -q invoke $COTERIE_HISTORY";

test("the first seed that finds the bug is reduced to one fault", patient, async ({ skip }) => {
  const reason = await namespacesRefusal();
  skip(reason !== undefined, reason);
  const report = temporaryFolder();
  const checks = ["--model", "leader", "--eventually", hasLeader, "--repeat", "1"];
  const seeds = ["--seed", "1635", "--runs", "9", "--faults", "bridge"];
  const faults = ["--for", "1s", "--rate", "120", "--report", report];
  const words = ["test", "--program", program, ...checks, ...seeds, ...faults];
  const { message } = await codedError(() => runMain(words), "SCENARIO_FAILED");
  expect(message).toMatch(/^seed 1636: model leader: two leaders at once/);
  expect(message).toMatch(
    /\(during partition 0-1 \| 1-2\); with partition 0-1 1-2, 1 of 1 run failed$/,
  );
  const scenario = readFileSync(join(report, "seed-1636.toml"), "utf8");
  expect(scenario.match(/^testnet = .*/gm)).toEqual([
    'testnet = "partition 0-1 1-2"',
    'testnet = "heal --all"',
  ]);
  expect(readFileSync(join(report, "seed-1635.xml"), "utf8")).toContain('failures="0"');
  expect(readFileSync(join(report, "seed-1636.xml"), "utf8")).toContain("<failure message=");
  const page = readFileSync(join(report, "seed-1636.html"), "utf8");
  expect(page).toMatch(/fill="#cf222e"[^>]*><title>process 2 lead/);
});

test(
  "a program that ends by itself fails the test, whatever its checks say",
  patient,
  async ({ skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    const [report, testnets] = [temporaryFolder(), temporaryFolder()];
    vi.stubEnv("TMPDIR", testnets);
    onTestFinished(() => void vi.unstubAllEnvs());
    const dies = "if [ {index} = 1 ]; then echo no peers; exit 3; fi; sleep 600";
    const words = [
      "test",
      "--program",
      dies,
      "--eventually",
      "true",
      "--seed",
      "1",
      "--for",
      "20s",
    ];
    const { message } = await codedError(
      () => runMain([...words, "--report", report]),
      "SCENARIO_FAILED",
    );
    expect(message).toMatch(
      /: the program on node 1 exited unexpectedly after 0\.\d s: exit code 3: no peers \(.*without faults/,
    );
    expect(readFileSync(join(report, "seed-1.xml"), "utf8")).toContain('failures="1"');
    expect(readdirSync(testnets)).toEqual([]);
  },
);

test.each([
  ["--model register", "INCONCLUSIVE", "no client has written to the file COTERIE_HISTORY"],
  ["--always false", "SCENARIO_FAILED", "always false: exit code 1; without faults"],
] as const)(
  "%s ends the test before its faults if it never holds",
  patient,
  async (check, code, problem) => {
    const words = ["test", "--program", "sleep 600", "--net", "loopback", "--for", "60s"];
    const limits = ["--timeout", "2s", "--report", temporaryFolder()];
    const { message } = await codedError(
      () => runMain([...words, ...check.split(" "), ...limits], launcher),
      code,
    );
    expect(message).toContain(problem);
  },
);

test("a reduction that is interrupted keeps the fewest faults found", patient, async ({ skip }) => {
  const reason = await namespacesRefusal();
  skip(reason !== undefined, reason);
  const interrupted = new AbortController();
  const [report, testnets] = [temporaryFolder(), temporaryFolder()];
  const file = join(report, "bridge.toml");
  vi.stubEnv("TMPDIR", testnets);
  onTestFinished(() => void vi.unstubAllEnvs());
  const bridge = { verb: "partition", args: ["0-1", "1-2"], options: {} } as const;
  const later = { verb: "kill", args: ["2"], options: {} } as const;
  const election: ProgramTest = {
    nodes: 3,
    program,
    daemon: false,
    always: [],
    eventually: [hasLeader],
    eventuallyMs: 30_000,
    model: "leader",
  };
  const { failed } = await testProgram(
    new CommandContext({ ...processIo(), script: launcher }, {}),
    {
      scenarioOf: ({ faults, forMs }) => randomScenario(election, faults, forMs),
      faults: [
        { atMs: 1, command: bridge },
        { atMs: 60_000, command: later },
      ],
      forMs: 90_000,
      repeat: 5,
      jobs: 1,
      file,
      signal: interrupted.signal,
      onStep: async () => undefined,
      onProgress: async () => interrupted.abort(),
    },
  );
  const { faults, runs } = await failed!.reduce();
  expect({ faults, runs }).toEqual({ faults: ["partition 0-1 1-2"], runs: 0 });
  expect(readFileSync(file, "utf8")).not.toContain("kill");
  expect(readdirSync(testnets)).toEqual([]);
});

test(
  "the library injects the same faults, and names a check that fails",
  patient,
  async ({ skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    await using net = await testnet({ nodes: 3, program });
    const { code, stdout } = await net.exec(2, "echo $COTERIE_ADDRESS; exit 3");
    expect({ code, stdout }).toEqual({ code: 3, stdout: `${net.addresses[2]}\n` });
    await until("node 0 leads", () => net.exec(0, hasLeader).then((result) => result.code === 0));
    await net.partition([0, 1], [1, 2]);
    await until("two nodes lead", () => {
      try {
        net.check("leader");
        return false;
      } catch (error) {
        return toCoterieError(error).code === "SCENARIO_FAILED";
      }
    });

    const always = "test $(grep -c invoke $COTERIE_HISTORY) -lt 3";
    await net.heal();
    const hasResigned = "grep -qw ok $COTERIE_HISTORY";
    await until("node 2 has resigned", async () => (await net.exec(2, hasResigned)).code === 0);
    const chaos = { seed: 1_239, for: "1s", rate: 120, always };
    const { message } = await codedError(() => net.chaos(chaos), "SCENARIO_FAILED");
    // on a busy machine, the check may run only after the partition has healed
    expect(message).toMatch(/^seed 1239: always test .*: exit code 1 \(.*0-1 (?:\| )?1-2/);
  },
);
