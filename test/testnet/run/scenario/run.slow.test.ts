import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "smol-toml";
import { expect, test } from "vitest";
import { parseScenario } from "../../../../testnet/run/scenario/parse.ts";
import type { ScenarioReport } from "../../../../testnet/run/scenario/recorder.ts";
import { codedError } from "../../../support/coded-error.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { patient, Testnet } from "../../../support/testnet.ts";
import { runMain } from "../../run-command.ts";
import { start } from "../../start-command.ts";
import { slowTest } from "../../../../harness/suite.ts";

const examples = join(import.meta.dirname, "../../../../docs/scenarios");

test.each(globSync("*.toml", { cwd: examples }))("the example %s is a scenario", (name) => {
  const text = readFileSync(join(examples, name), "utf8");
  expect(parseScenario(name, text).steps.length).toBeGreaterThan(5);
});

const head = "nodes = 3\n\n";

test.each([
  ["nodes = 3\nnoeds = 4\n[[step]]\nwait = '1s'", 2, 'unknown key "noeds" (did you mean "nodes"?)'],
  ["title = 'x'\n", 1, "nodes is missing"],
  ["nodes = 0\n[[step]]\nwait = '1s'", 1, "nodes must be a whole number from 1 to 254"],
  ["nodes = 3\n", 1, "there is no [[step]]"],
  ["nodes = 3\nstep = 3\n", 2, "step must be an array of tables: [[step]]"],
  ["nodes = 3\n[[step]\n", 2, ""],
  [`${head}[[step]]\nwait = "1s"\n[[step]]\nwiat = "1s"`, 6, 'unknown key "wiat" (did you mean'],
  [`${head}[[step]]\nwithin = "1s"`, 3, "a step needs one of"],
  [
    `${head}[[step]]\nwait = "1s"\nload = "stop"`,
    5,
    "a step must have one action, not wait and load",
  ],
  [`${head}[[step]]\nwait = "1s"\non = 0`, 5, '"on" does not apply to wait'],
  [`${head}[[step]]\nwait = "soon"`, 4, "wait must be a time such as 500ms"],
  [`${head}[[step]]\nwrite = "all"\non = "0-3"`, 5, "on: there is no node 3"],
  [`${head}[[step]]\nwrite = "blob"`, 4, "write must be one of register, counter, set"],
  [`${head}[[step]]\ntestnet = "kil 1"`, 4, 'unknown command "testnet kil"'],
  [`${head}[[step]]\ntestnet = "kill 7"`, 4, "there is no node 7"],
  [`${head}[[step]]\ntestnet = "down"`, 4, 'unknown command "testnet down"'],
  [`${head}[[step]]\ntestnet = "kill 1 --dir x"`, 4, "a scenario creates its own testnet"],
  [`${head}[[step]]\ntestnet = "clock 1 +10s"`, 4, "only a program's clock"],
  [
    `${head}program = "x"\n[[step]]\ntestnet = "clock 1 10s"`,
    5,
    "a clock offset must look like +10s",
  ],
  [`${head}[[step]]\ntestnet = "partition '0"`, 4, "a quote is not closed"],
  [`${head}[[step]]\nexpect = "members"\nare = "dead"\nwho = 1`, 5, "are must be one of alive"],
  [`${head}[[step]]\nexpect = "value"\nkey = "k"`, 4, "give either a value, or missing = true"],
  [
    `${head}[[step]]\n[[step.parallel]]\nwait = "1s"\n[[step.parallel]]\nwait = "1s"\nfoo = 1`,
    8,
    'unknown key "foo"',
  ],
  [`${head}[[step]]\nmodel = "queue"`, 4, "model must be one of register, counter"],
  [
    `${head}[[step]]\nmodel = "set"\nalways = true\nlast-reads = true`,
    5,
    "the last reads are known",
  ],
  [`${head}program = "x"\n[[step]]\nload = "start"`, 5, "load needs the nodes' daemons"],
  [`${head}[[step]]\nparallel = [{ wait = "1s", foo = 1 }]`, 4, 'unknown key "foo"'],
])("%j is refused on its line %d", async (text, line, reason) => {
  const error = await codedError(async () => parseScenario("s.toml", text), "BAD_CONFIG");
  expect(error.message).toMatch(new RegExp(`^s\\.toml:${line}(?::\\d+)?: `));
  expect(error.message).toContain(reason);
});

test("a file that is not there is named before anything starts", async () => {
  const dir = join(temporaryFolder(), "net");
  await codedError(() => runMain(["run", "nowhere.toml", "--dir", dir]), "NOT_FOUND");
  expect(existsSync(dir)).toBe(false);
});

test("a scenario may be UTF-16, and spell times in words", async () => {
  const file = join(temporaryFolder(), "s.toml");
  const steps = '[[step]]\nwait = "5 min"\n[[step]]\nwait = "soon"';
  writeFileSync(file, `\ufeff${head}${steps}`, "utf16le");
  const error = await codedError(() => runMain(["run", file]), "BAD_CONFIG");
  expect(error.message).toMatch(/s\.toml:6: .*"soon"/);
});

/** Runs a scenario made of `text`. */
async function runText(text: string) {
  const folder = temporaryFolder();
  mkdirSync(join(folder, "report"));
  const testnet = new Testnet(join(folder, "net"));
  const file = join(folder, "short.toml");
  writeFileSync(file, text);
  const outcome = await testnet.run("run", file, "--json", "--report", join(folder, "report"));
  const report = JSON.parse(outcome.out) as ScenarioReport;
  const page = readFileSync(join(folder, "report/short.html"), "utf8");
  return { outcome, report, page, testnet };
}

/** The example with fewer nodes and writes. */
function shortened(name: string): string {
  const text = readFileSync(join(examples, name), "utf8");
  return text
    .replace("nodes = 5", "nodes = 4")
    .replaceAll("2-4", "2-3")
    .replaceAll("count = 60", "count = 20");
}

slowTest(
  "an example runs from its start to its end, with a report and a picture",
  patient,
  async () => {
    const { outcome, report, page, testnet } = await runText(shortened("partition-and-heal.toml"));
    expect(outcome).toMatchObject({ code: 0, err: "" });
    expect(report.steps.filter(({ ok }) => !ok)).toEqual([]);
    expect(report.steps.filter(({ kind }) => kind === "expect")).toHaveLength(7);
    expect(report.faults).toMatchObject([{ kind: "partition", label: "partition 0-1 | 2-3" }]);
    const [left, , right] = report.lanes.map(({ stretches }) => stretches);
    const { fromMs, toMs } = report.faults[0]!;
    const beforeHeal = (lane: typeof left) =>
      lane?.findLast((each) => each.fromMs > fromMs && each.toMs < toMs)?.digest;
    expect(beforeHeal(left)).toBeDefined();
    expect(beforeHeal(left)).not.toBe(beforeHeal(right));
    expect(left?.at(-1)?.digest).toBe(right?.at(-1)?.digest);
    expect(page).toContain("partition 0-1 | 2-3");
    expect(existsSync(testnet.dir)).toBe(false);
  },
);

test("what does not hold is named by line and by what was seen", patient, async () => {
  const text = [
    "nodes = 1",
    "[[step]]",
    'exec = "kv put colour blue"',
    "[[step]]",
    'exec = "kv get shape"',
    "exit = 1",
    "[[step]]",
    'expect = "value"',
    'key = "colour"',
    'value = "red"',
    'within = "300ms"',
    "[[step]]",
    'wait = "9m"',
  ].join("\n");
  const { outcome, report, page, testnet } = await runText(text);
  expect(outcome.code).toBe(1);
  const { error } = JSON.parse(outcome.err) as { error: { code: string; message: string } };
  expect(error.code).toBe("SCENARIO_FAILED");
  expect(error.message).toMatch(
    /short\.toml:7: expect register colour = red within 0\.3 s: expected "red", but node 0 has "blue"$/,
  );
  expect(report.steps.map(({ ok }) => ok)).toEqual([true, true, false]);
  expect(page).toContain("Failed: ");
  expect(existsSync(testnet.dir)).toBe(false);
});

test("each assertion of a step is a check, and says what it expected", patient, async () => {
  const step = [
    { exec: "kv put k v" },
    { testnet: "converge" },
    { exec: "kv get k", output: "v", on: "all" },
    { exec: "kv get other", exit: 1 },
    { exec: "kv get k", output: "<w>", on: "all" },
  ];
  const file = join(temporaryFolder(), "checks.toml");
  writeFileSync(file, stringify({ nodes: 2, step }));
  const run = start(["run", file]);
  const { code, said, last } = await run.ended;
  expect(said).toContain("3 of 4 checks held");
  expect(said).not.toContain("not tried");
  expect(last).toContain(
    'kv get k on 0-1: expected exit code 0 and the output "<w>", but nodes 0-1 have exit code 0 and the output "v"',
  );
  expect(code).toBe(1);
  const junit = readFileSync(join(run.cwd, "coterie-report", "checks.xml"), "utf8");
  expect(junit).toContain('tests="4" failures="1"');
  expect(new Set(junit.match(/<testcase [^>]*? name="[^"]*"/g)).size).toBe(4);
  expect(junit).toContain("node 0 has exit code 1");
  expect(junit).toContain("expected exit code 0 and the output &quot;&lt;w&gt;&quot;");
});
