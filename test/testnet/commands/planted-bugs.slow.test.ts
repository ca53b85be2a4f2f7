/** `partition-test`, `chaos` and `soak` find bugs that were planted in real daemons, and so do the scenarios that they save. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { isRunning } from "../../../src/host/process/process-tree.ts";
import { needsUnix } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { patient, Testnet } from "../../support/testnet.ts";
import { start } from "../start-command.ts";

function planted(bug: string): Record<string, string> {
  const preload = new URL("planted-bug.ts", import.meta.url).href;
  return { PLANTED_BUG: bug, NODE_OPTIONS: `--import ${preload}` };
}

const run = (bug: string, words: readonly string[]) =>
  start(words, "testnet", { ...process.env, ...planted(bug) }).ended;

test("if nodes do not find each other, the hint of `up` leads to their logs", patient, async () => {
  const testnet = new Testnet(undefined, planted("no status"));
  const { code, err } = await testnet.run("up", "-n", "1", "--timeout", "100ms");
  expect(err).toMatch(/have not found .*have been stopped.* testnet logs --dir .* all$/m);
  expect(code).toBe(4);
  expect(testnet.processes().filter(isRunning)).toEqual([]);
  expect(await testnet.run("logs", "all")).toMatchObject({
    code: 0,
    out: expect.stringContaining("ready"),
  });
});

describe.each(["lost", "resurrected"])("a %s write", (bug) => {
  test.each([
    ["partition-test", "--split 1-1 --rounds 1 --for 2s --writes 300"],
    ["chaos", "--for 12s --faults partition"],
    ["soak", "--nodes 2 --for 4s --writes-per-second 80 --faults partition"],
  ])("is found by %s, and again by its scenario", patient, async (command, flags) => {
    needsUnix("signals");
    const report = temporaryFolder();
    const words = [command, ...`${flags} --data public --seed 1 --no-shrink`.split(" ")];
    if (command === "chaos") {
      const testnet = new Testnet(undefined, planted(bug));
      await testnet.json("up", "-n", "2");
      words.push("--dir", testnet.dir);
    }
    const finding = new RegExp(`${bug}: \\w+ ".*: expected .*, but nodes 0-1 have `);
    const found = await run(bug, [...words, "--report", report]);
    expect(found).toMatchObject({ code: 5, said: expect.stringMatching(finding) });
    const saved = join(report, `${command}-1`);
    expect(readFileSync(`${saved}.html`, "utf8")).toMatch(/verdict failed.*expect healed/);

    const again = await run(bug, ["run", `${saved}.toml`]);
    expect(again).toMatchObject({ code: 1, said: expect.stringMatching(finding) });
  });
});

/** What the evidence says of a lost value, as the daemon was sent it. A counter shows only the sum. */
const lostValues = {
  register: /expected "([\d.]+)" from node \d, but nodes 0-1 have nothing/,
  multi: /expected "([\d.]+)" from node \d.*, but nodes 0-1 have nothing/,
  record: /field "f\d": expected "([\d.]+)" from node \d.*, but nodes 0-1 have nothing/,
  counter: /expected (\d+), but nodes 0-1 have 0/,
  set: /element "(e\d)": expected the element from node \d, but nodes 0-1 have no such element/,
  log: /expected "([\d.]+)" from node \d, but nodes 0-1 have nothing/,
  doc: /expected "([\d.]+)" from node \d, but nodes 0-1 have nothing/,
  file: /expected the line "(t\d+)", but nodes 0-1 have it in no file/,
};

test.each([...Object.keys(lostValues), Object.keys(lostValues).join(",")])(
  "partition-test fails for a lost write of %s, and names its key, its value and the nodes",
  patient,
  async (list) => {
    const types = list.split(",") as (keyof typeof lostValues)[];
    const report = temporaryFolder();
    const log = join(report, "planted.jsonl");
    const data = list === "file" ? "folder" : types.length > 1 ? "private,folder" : "public";
    const flags = `--split 1-1 --rounds 1 --for 1s --writes 80 --seed 1 --no-shrink --data ${data}`;
    const env = { ...process.env, ...planted(`lost ${list}`), PLANTED_LOG: log };
    const words = ["partition-test", ...flags.split(" "), "--report", report];
    const { code, said, last } = await start(words, "testnet", env).ended;
    expect(code, said).toBe(5);

    const page = readFileSync(join(report, "partition-test-1.html"), "utf8");
    const [, verdict, details] = /<strong>(.*?)<\/strong><pre>(.*?)<\/pre>/s.exec(page)!;
    expect(last).toContain(`${verdict}; see `);
    const losses = readFileSync(log, "utf8")
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as { name: string; value: string });
    for (const type of types) {
      const [line = "", key = ""] = new RegExp(`lost: ${type} "(.*?)" in .*`).exec(said) ?? [];
      expect(line, said).toMatch(lostValues[type]);
      expect(details!.replaceAll("&quot;", '"')).toContain(line);
      const value = lostValues[type].exec(line)![1]!;
      const sent = losses
        .filter(({ name }) => name.includes(key) && (type !== "counter" || name.includes(type)))
        .map((loss) => loss.value);
      if (type !== "counter") expect(sent.join(" ")).toContain(value);
      else expect(sent.reduce((sum, body) => sum + Number(JSON.parse(body).by), 0)).toBe(+value);
    }
  },
);

test("a failure is shrunk to the fault that causes it", patient, async () => {
  needsUnix("signals");
  const report = temporaryFolder();
  const flags = "--nodes 4 --kinds majority --rounds 3 --for 1s --writes 40 --plain --seed 11";
  const words = ["partition-test", ...flags.split(" "), "--report", report];
  const { code, said } = await run("lost after a pause", words);
  expect(said).toMatch(/with\s+pause\s+\d,\s+3\s+of\s+3\s+runs\s+failed/);
  expect(code).toBe(5);
  const scenario = readFileSync(join(report, "partition-test-11.toml"), "utf8");
  expect(scenario.match(/(?<=testnet = ")\w+/g)).toEqual(["pause", "resume", "heal"]);
});
