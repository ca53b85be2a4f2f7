/** `partition-test`, `chaos` and `soak` find bugs that were planted in real daemons, and so do the scenarios that they save. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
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
    const finding = new RegExp(`node\\s+\\d:\\s+${bug}:`);
    const found = await run(bug, [...words, "--report", report]);
    expect(found).toMatchObject({ code: 5, said: expect.stringMatching(finding) });
    const saved = join(report, `${command}-1`);
    expect(readFileSync(`${saved}.html`, "utf8")).toContain("Failed: expect healed");

    const again = await run(bug, ["run", `${saved}.toml`]);
    expect(again).toMatchObject({ code: 1, said: expect.stringMatching(finding) });
  });
});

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
