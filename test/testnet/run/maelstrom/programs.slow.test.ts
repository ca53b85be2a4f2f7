/** Maelstrom programs with real processes. The guide's test has the workload `broadcast`. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "smol-toml";
import { expect, test } from "vitest";
import { scriptOf } from "../../../../src/host/platform/shell.ts";
import { root } from "../../../../harness/daemon-process.ts";
import { wordsWithOverrides } from "../../../support/overridden-flags.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { patient } from "../../../support/testnet.ts";
import { start } from "../../start-command.ts";

const program = scriptOf([process.execPath, join(import.meta.dirname, "program.ts")]);
const gossip = scriptOf([process.execPath, join(root, "examples/partition-tests/gossip.js")]);
const short = "--net loopback --seed 1 --for 1s --rate 100 --faults partition";

function run(workload: string, command: string, options = "--timeout 30s") {
  const words = wordsWithOverrides(`test --maelstrom ${workload} ${short} ${options}`);
  return start([...words, "--program", command]);
}

/** Does not wait for the end, since a failed run is repeated several times. */
async function failureOf(workload: string, command: string, text: RegExp): Promise<void> {
  const { said } = run(workload, command, "--timeout 3s -n 2");
  await expect.poll(() => said().replaceAll(/\s+/g, " "), { timeout: 90_000 }).toMatch(text);
}

test.each([
  ["echo", ""],
  ["unique-ids", ""],
  ["g-set", "right set"],
  ["pn-counter", ""],
  ["lin-kv", ""],
])("a correct program passes %s, and gets its figures", patient, async (workload, words) => {
  const { last, said, seed } = await run(workload, `${program} ${words}`).ended;
  expect(last, said).toMatch(/^all checks held/);
  const { gossip: figures } = JSON.parse(readFileSync(`${seed}.json`, "utf8"));
  expect(figures.messagesPerOperation > 0).toBe(!["echo", "unique-ids"].includes(workload));
  expect(said).toContain(`${figures.messagesPerOperation} messages per operation`);
});

test("no message is lost while the nodes start", patient, async () => {
  const words = `test --maelstrom broadcast --net loopback -n 5 --for 1ms --allow-inconclusive`;
  const slowly = `sleep 0.$((COTERIE_INDEX * 2)); exec ${gossip}`;
  const { code, said } = await start([...words.split(" "), "--program", slowly]).ended;
  expect([code, said]).toEqual([0, expect.stringMatching(/ok +model set/)]);
});

test.each([
  ["echo", /FAILED model echo: an echo returned "something else"/],
  ["unique-ids", /FAILED model unique-ids: the id \d+ was generated twice/],
  ["g-counter", /FAILED model counter: wrong count/],
  ["lin-kv", /FAILED model register: key \d+: /],
])("a program that is wrong fails %s", patient, (workload, text) =>
  failureOf(workload, `${program} wrong`, text),
);

test.each(["-n 1", "--faults none", "--rate 0"])(
  "a test with %s passes without faults",
  patient,
  async (flag) => {
    const words = `test --maelstrom echo --for 1s ${flag}`.split(" ");
    const { code, said } = await start([...words, "--program", program]).ended;
    expect([code, said]).toEqual([0, expect.stringMatching(/0 faults.*all checks held/s)]);
    expect(said).not.toContain("faults not tried");
    expect(said.includes("--rate is faults per minute")).toBe(flag === "--rate 0");
  },
);

test("requests overlap, so ids from the clock collide at the usual rate", patient, async () => {
  const solution = scriptOf([
    process.execPath,
    join(import.meta.dirname, "../../../../harness/maelstrom/solutions.ts"),
    "unique-ids",
    "id-from-clock",
  ]);
  const words = "test --maelstrom unique-ids --faults none --for 60s".split(" ");
  const { code, last } = await start([...words, "--program", solution]).ended;
  expect([code, last]).toEqual([1, expect.stringContaining("was generated twice")]);
});

test("killed nodes are initialized again, and serve their clients", patient, async () => {
  const { last, said } = await run("unique-ids", program, "--faults outage --for 2s").ended;
  expect(said).toContain("kill 0-2");
  expect(last, said).toMatch(/^all checks held/);
});

test.each([
  ["a pause", ["pause 1", "resume 1"], 0],
  ["a slow link", ["link 0 1 --latency 1s", "link --clear"], 0],
  ["a partition", ["partition 0 1", "heal"], 1],
])(
  "only a fault that loses messages fails a broadcast without retries: %s",
  patient,
  async (_name, [begin, end], expected) => {
    const file = join(temporaryFolder(), "scenario.toml");
    const step = [
      { ready: "30s" },
      { testnet: begin },
      { wait: "1500ms" },
      { testnet: end },
      { finish: "3s" },
    ];
    writeFileSync(file, stringify({ nodes: 2, maelstrom: "broadcast", program: gossip, step }));
    const { code, said } = await start(["run", file]).ended;
    expect([code, said.includes("is missing")], said).toEqual([expected, expected === 1]);
  },
);

test("a flag of Maelstrom leads to the command that takes it", async () => {
  const { code, said } = await run("echo", program, "--latency 100").ended;
  expect([code, said]).toEqual([2, expect.stringMatching(/--latency.* maelstrom test/)]);
});
