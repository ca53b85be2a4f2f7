/** Verdicts with real processes, for clients whose habits can mislead. scenario/matrix.slow.test.ts has many more in virtual time. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "smol-toml";
import { expect, test } from "vitest";
import { scriptOf } from "../../../../src/host/platform/shell.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { patient } from "../../../support/testnet.ts";
import { start } from "../../start-command.ts";

const script = join(import.meta.dirname, "verdict-program.ts");

/** Cuts node 0 off for two seconds, once each node has served a read. */
async function run(words: string, model: object) {
  const file = join(temporaryFolder(), "test.toml");
  const step = [
    { run: `grep -q '"process":[0-9]*,"type":"ok"' "$COTERIE_HISTORY"`, eventually: "60s" },
    { wait: "3s" },
    { testnet: "partition 0 1-2" },
    { wait: "2s" },
    { testnet: "heal" },
    model,
  ];
  const program = scriptOf([process.execPath, script, ...words.split(" ")]);
  writeFileSync(file, stringify({ nodes: 3, net: "loopback", program, recovery: "9s", step }));
  const report = join(temporaryFolder(), "report");
  const { code, said } = await start(["run", file, "--report", report]).ended;
  const page = readFileSync(join(report, "test.html"), "utf8");
  return { code, said: said.replaceAll(/\s+/g, " "), page };
}

test.each([
  ["no-timeout", /is inconclusive: a request of process [12].* give requests a timeout/],
  ["long-timeout", /is inconclusive: a request of process [12].* give requests a timeout/],
  ["new-names", /no success since the faults ended for process [12], process [12]/],
])("followers that never answer again do not pass: %s", patient, async (habit, verdict) => {
  const { code, said, page } = await run(`deadlock ${habit}`, { model: "register" });
  expect([code, said]).toEqual([1, expect.stringMatching(verdict)]);
  expect(page).toContain("not before the run ended");
  expect(page).not.toMatch(/checks? held<\/strong>/i);
});

const lastReads = { "last-reads": true, eventually: "15s" };

test("a grow-only set passes although its clients write for ever", patient, async () => {
  const { code, said, page } = await run("set", { model: "set", ...lastReads });
  expect(code, said).toBe(0);
  expect(page).toContain("<strong>4 of 4 checks held</strong>");
});

test("a register that never replicates does not pass", patient, async () => {
  const { code, said } = await run("alone", { model: "register", ...lastReads, eventually: "3s" });
  expect([code, said]).toEqual([1, expect.stringContaining("is inconclusive: ")]);
});
