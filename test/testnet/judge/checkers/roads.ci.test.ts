/** Every way to check a history gives the same verdict. */
import { writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import type { CommandContext } from "../../../../src/cli/context.ts";
import type { ModelName } from "../../../../testnet/judge/checkers/check.ts";
import { parseHistory } from "../../../../testnet/judge/checkers/history.ts";
import { Operations } from "../../../../testnet/commands/library/driver.ts";
import { checkWorkload } from "../../../../testnet/run/scenario/maelstrom-verdict.ts";
import { historyPath } from "../../../../testnet/lab/record/history-file.ts";
import { growingHistoryCheck } from "../../../../testnet/run/scenario/always.ts";
import { Evidence } from "../../../../testnet/run/scenario/evidence.ts";
import type { CheckResult } from "../../../../testnet/run/scenario/check-result.ts";
import { LastReads } from "../../../../testnet/run/scenario/last-reads.ts";
import { operationSpans } from "../../../../testnet/run/scenario/operations.ts";
import { parseScenario } from "../../../../testnet/run/scenario/parse.ts";
import {
  type ProgramTest,
  randomScenario,
} from "../../../../testnet/run/scenario/random-scenario.ts";
import { lastModel } from "../../../../testnet/run/scenario/recovery-step.ts";
import { writeFates } from "../../../../testnet/run/scenario/write-fates.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { runMain } from "../../run-command.ts";
import { historyOf } from "./history-of.ts";

/** Expands steps such as `0 add 1` and `1 add 2 info`, which follow one another. */
function sequence(steps: string): string {
  const events = steps.split(", ").map((step) => {
    const [process, f, value, outcome = "ok"] = step.split(" ");
    return `${process} invoke ${f} ${f === "read" ? "" : value}; ${process} ${outcome} ${f} ${value}`;
  });
  return `${historyOf(events.join(";"))}\n`;
}

function folderWith(history: string): string {
  const dir = temporaryFolder();
  writeFileSync(historyPath(dir), history);
  return dir;
}

const library = new Operations({} as CommandContext);
const stage = { nodes: 2, countAtFault: 0, countAtHeal: 0, drivesClients: false, withinMs: 3_000 };
const textOf = ({ ok, seen }: CheckResult): string => (ok ? "passed" : seen);

test.each<[ModelName, string, string, string, string]>([
  ["counter", "0 add 1, 0 add 4 info", "5", "5", "passed"],
  ["counter", "0 add 1, 0 add 4 info, 0 read 5, 1 read 0", "5", "5", "passed"],
  ["counter", "0 add 1, 0 add 4 info", "1", "5", "the final reads disagree"],
  ["counter", "0 add 1000, 0 add 37, 0 add 500 info", "1500", "1500", "no choice among"],
  ["counter", "0 add 1, 0 add 1 info, 1 read 2", "1", "1", "an earlier read of 2"],
  ["counter", "0 add 1, 1 read 2, 0 add 4", "5", "5", "a read was out of range"],
  ["set", "0 add 1, 1 read [], 0 add 2 info", "[1]", "[1]", "passed"],
  ["set", "0 add 1, 0 add 2 info", "[1]", "[1,2]", "the final reads disagree about element 2"],
  ["set", "0 add 1, 0 add 2 info, 0 read [2]", "[1]", "[1]", "element 2 had been read"],
  ["set", "0 add 1, 0 add 7 fail, 0 read [7]", "[1]", "[1]", 'ended with "fail"'],
  ["set", "0 add 1, 0 add 2", "[1,2]", "[1,2,2]", "element 2 was added once"],
  ["set", "0 add 1, 1 read [1,1]", "[1]", "[1]", "element 1 was added once"],
  ["set", "0 add 1, 0 add 2, 1 read [2], 0 remove 2", "[1]", "[1]", "passed"],
  ["register", "0 write 1, 1 read 1, 0 write 2 info", "2", "2", "passed"],
  ["register", "0 write 1, 0 write 2 info", "1", "2", "the final reads disagree"],
  ["log", "0 append 1, 0 append 2 info", "[1]", "[1,2]", "the final reads disagree"],
])("a %s after `%s` with the last reads %s and %s: %s", async (model, steps, a, b, verdict) => {
  const history = sequence(`${steps}, 0 read ${a}, 1 read ${b}`);
  const dir = folderWith(history);
  const all = parseHistory(history);
  const finalFrom = all.length - 2;

  const { code, out } = await runMain(["check", model, historyPath(dir), "--last-reads"]);
  expect(code === 0 ? "passed" : out.replaceAll(/\s+/g, " ")).toContain(verdict);

  const check = () => library.check(dir, model, { lastReads: true });
  if (verdict === "passed") expect(check().problems).toEqual([]);
  else expect(check).toThrow(verdict);

  const judge = new LastReads(model, stage);
  judge.judge(all.slice(0, finalFrom), 0);
  judge.judge(all.slice(0, finalFrom), 2_000);
  const { result } = judge.judge(all, 3_000);
  expect(textOf(result)).toContain(verdict);
  expect(result.inconclusive).toBeUndefined();

  if (model !== "set" && model !== "counter") return;
  const ending = { finalFrom, silent: [] };
  expect(textOf(checkWorkload(all, { workload: `g-${model}` }, ending))).toContain(verdict);
});

test.each<["set" | "log", string]>([
  ["set", "add"],
  ["log", "append"],
])("every way counts the losses of a %s alike", async (model, f) => {
  const values = Array.from({ length: 120 }, (_, at) => at);
  const kept = JSON.stringify(values.slice(37));
  // The second client of node 0 does not read again, but its first one does.
  const steps = ["0-1 read []", ...values.map((value) => `${value % 2} ${f} ${value}`)];
  const history = sequence([...steps, `0 read ${kept}`, `1 read ${kept}`].join(", "));
  const dir = folderWith(history);
  const text = "120 of 120 writes acknowledged: 37 lost, 0 only late, 0 duplicated";

  const words = ["check", model, historyPath(dir)];
  expect(await runMain(words)).toMatchObject({ code: 1, out: expect.stringContaining(text) });
  expect((await runMain([...words, "--last-reads"])).out).toContain(text);
  expect(() => library.check(dir, model, {})).toThrow(text);

  const { writeCounts } = JSON.parse((await runMain([...words, "--json"])).out);
  const operations = operationSpans(history, [], [], 2);
  const run = { nodes: 2, startedAt: "2027-01-04T13:28:06.650+08:00", faults: [], operations };
  const proof = { readsFrom: steps.length, writesUntil: Infinity };
  const { groups: _, ...ofRun } = writeFates(parseHistory(history), model, proof, run);
  expect(writeCounts).toEqual(ofRun);
});

test("a test waits for replicas that differ about a request which is still open", () => {
  const before = "0 invoke add 1; 0 ok add; 0-a invoke add 4; 1 invoke read; 1 ok read 1";
  const judge = new LastReads("counter", stage);
  const history = `${before}; 0 invoke read; 0 ok read 5`;
  expect(judge.judge(parseHistory(historyOf(history)), 0).isSettled).toBe(false);
  expect(
    judge.judge(parseHistory(historyOf(`${history}; 1 invoke read; 1 ok read 5`)), 500),
  ).toMatchObject({ isSettled: true, result: { ok: true } });
});

test.each<[ModelName, string]>([
  ["counter", "0 add 1, 0 read 1, 1 add 4, 1 read 5"],
  ["set", "0 add 1, 0 read [1], 1 add 4, 1 read [1,4]"],
  ["register", "0 write 1, 0 read 1, 1 write 4, 1 read 4"],
])("the last reads of a %s may differ by a write between them", (model, steps) => {
  expect(library.check(folderWith(sequence(steps)), model, { lastReads: true }).problems).toEqual(
    [],
  );
});

/** Checks the history as `testnet test` does: twice during the run, and at its end. */
async function testResults(history: string, options: Partial<ProgramTest>): Promise<CheckResult[]> {
  const usual = { nodes: 1, program: "x", daemon: false, always: [], eventually: [] };
  const text = randomScenario({ ...usual, eventuallyMs: 1, model: "register", ...options }, [], 1);
  const scenario = parseScenario("file.toml", text);
  const evidence = new Evidence(folderWith(history), scenario);
  onTestFinished(() => evidence.checks.stop());
  const check = growingHistoryCheck(lastModel(scenario.steps)!, evidence);
  await check(false);
  return [await check(false), await check(true)];
}

const writeSkew = `${historyOf(`
  0 invoke txn [["r","x",null],["append","y",1]]; 1 invoke txn [["r","y",null],["append","x",1]]
  0 ok txn [["r","x",[]],["append","y",1]]; 1 ok txn [["r","y",[]],["append","x",1]]
  0 invoke txn [["r","x",null],["r","y",null]]; 0 ok txn [["r","x",[1]],["r","y",[1]]]`)}\n`;

test.each([
  ["snapshot-isolation", true],
  ["serializable", false],
] as const)("write skew fits %s in a test and in the library: %s", async (level, ok) => {
  const model = "txn-list-append";
  const results = await testResults(writeSkew, { model, consistencyModels: [level] });
  expect(results).toMatchObject([{ ok }, { ok }]);
  const check = () => library.check(folderWith(writeSkew), model, { consistencyModels: level });
  if (ok) expect(check().problems).toEqual([]);
  else expect(check).toThrow("G2-item");
});

test("a test unpacks independent keys", async () => {
  const history = historyOf(`0 invoke write ["x",1]; 0 ok write; 0 invoke write ["y",2]; 0 ok write
    0 invoke read ["x",null]; 0 ok read ["x",1]`);
  const results = await testResults(`${history}\n`, { independent: true });
  expect(results).toMatchObject([{ ok: true }, { ok: true }]);
});

test("a history beyond the tester's limits makes a test inconclusive", async () => {
  const results = await testResults(sequence(`0 write "${"x".repeat(8_400_000)}" info`), {});
  expect(results[1]).toMatchObject({ inconclusive: true });
});

test.each([
  ['model = "set", consistency-models = "serializable"', "does not apply to the model set"],
  ['model = "txn-list-append", consistency-models = ["pl-2", "x"]', '"x" is not supported'],
  ['model = "txn-list-append", consistency-models = 2', "must be a name"],
])("a scenario's step with %s is refused", (step, reason) => {
  expect(() => parseScenario("file.toml", `nodes = 1\nstep = [{ ${step} }]`)).toThrow(reason);
});
