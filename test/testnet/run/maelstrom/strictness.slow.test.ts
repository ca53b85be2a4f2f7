/** `coterie maelstrom test` takes the commands of Maelstrom's tutorial, and passes nothing that Maelstrom would refuse. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { wordsWithOverrides } from "../../../support/overridden-flags.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { patient } from "../../../support/testnet.ts";

const store = join(import.meta.dirname, "../../../../harness/maelstrom/store.ts");

function maelstrom(words: readonly string[], cwd: string) {
  const command = [join(testedBuild(), "bin/coterie.js"), "maelstrom", ...words];
  const options = { cwd, encoding: "utf8", timeout: 90_000 } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, command, options);
  return { status, said: `${stdout}${stderr}`.replaceAll(/\s+/g, " ") };
}

function run(flags: string, args: readonly string[], cwd = temporaryFolder()) {
  const usual = "test --seed 1 --time-limit 2 --rate 100 --recovery-time 1 --no-shrink";
  const words = wordsWithOverrides(`${usual} ${flags}`);
  return maelstrom([...words, "--bin", process.execPath, "--", ...args], cwd);
}

test.each([
  ["no-cas", "--concurrency 2n", 1, /a cas was refused with error 22/],
  ["blocked-writes", "--concurrency 4n", 1, /did not answer write within 1 s/],
  ["extra-field", "--concurrency 2n", 1, /refuse a reply to write: it must not have "value"/],
  ["slow", "--concurrency 200 --rate 1000", 0, /^(?!.*warning).*all checks held/],
  ["forgetful", "--nemesis kill --time-limit 4 --recovery-time 5", 1, /stale read/],
  ["idle", "--rate 0", 0, /ran without requests/],
])("the store %s with %s exits with %i", patient, (trait, flags, status, text) => {
  const result = run(`--node-count 1 ${flags}`, [store, trait]);
  expect(result).toEqual({ status, said: expect.stringMatching(text) });
});

test("--nodes counts the nodes, and serve finds the report", patient, () => {
  const cwd = temporaryFolder();
  const { status, said } = run("--nodes n1 --strict", [store], cwd);
  expect(status, said).toBe(0);
  expect(maelstrom(["serve", "--no-open"], cwd).said).toMatch(/file:.*\.html/);
});

test("a flag with a typographic dash is refused before anything runs", patient, () => {
  const words = ["test", "--bin", process.execPath, "–-nemesis", "partition"];
  expect(maelstrom(words, temporaryFolder())).toEqual({
    status: 2,
    said: expect.stringContaining("a typographic dash makes --nemesis an argument"),
  });
});

test("a program that starts slowly is told how to get more time", patient, () => {
  const { said } = run("--node-count 1 --init-timeout 0.5", ["-e", "setTimeout(() => {}, 60000)"]);
  expect(said).toMatch(/within 0.5 s.*slow to start, raise --init-timeout/);
});
