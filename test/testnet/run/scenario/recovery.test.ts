import { expect, test } from "vitest";
import { type Operation, parseHistory } from "../../../../testnet/judge/checkers/history.ts";
import { parseScenario } from "../../../../testnet/run/scenario/parse.ts";
import { Recovery } from "../../../../testnet/run/scenario/recovery.ts";

/** Parses operations such as `0 read ok, 1 lead`; one without an outcome is still open. */
function operationsOf(text: string): Operation[] {
  const events = text
    .split(", ")
    .filter(Boolean)
    .flatMap((operation) => {
      const [process, f, ...outcome] = operation.split(" ");
      return ["invoke", ...outcome].map((type) => JSON.stringify({ process, f, type, value: 1 }));
    });
  return parseHistory(events.join("\n"));
}

/** The clients do `once` when the faults end, and `again` every second. */
function verdictOf(before: string, once: string, again: string): string {
  const all = operationsOf(before);
  const recovery = new Recovery({
    nodes: 3,
    countAtFault: 0,
    countAtHeal: all.length,
    drivesClients: false,
    withinMs: 30_000,
  });
  const texts = [before, once];
  for (let nowMs = 0; nowMs <= 30_000; nowMs += 1_000) {
    texts.push(again);
    const { result, isSettled } = recovery.judge(operationsOf(texts.join(", ")), nowMs);
    if (isSettled && result.ok) return "passed";
    if (isSettled) return result.inconclusive ? "inconclusive" : "failed";
  }
  return "unsettled";
}

const healthy = "0 write ok, 0 read ok, 1-a read ok";

test.each([
  ["all clients succeed", "passed", healthy, "", healthy],
  ["one client has finished", "passed", healthy, "", "0 read ok"],
  ["one client ends with a timeout", "inconclusive", healthy, "1-a read info", "0 read ok"],
  ["one request stays open", "inconclusive", healthy, "1-a read", "0 read ok"],
  [
    "a follower has always refused",
    "passed",
    `${healthy}, 2 read fail`,
    "",
    `${healthy}, 2 read fail`,
  ],
  ["one node answers only reads", "failed", healthy, "", `${healthy}, 1-a write info`],
  ["comparisons fail", "passed", "0 read ok, 1 cas ok", "", "0 read ok, 1 cas fail"],
  ["the leader stays", "passed", "1 lead ok, 0 lead", "", "1 lead fail"],
  ["nothing is answered", "failed", healthy, "", "0 write info, 0 read info"],
  ["one node never serves again", "failed", healthy, "", "0 read ok, 1-b read fail"],
  ["only writes are stuck", "failed", healthy, "", "0 write info, 0 read ok"],
  ["all clients are gone", "inconclusive", healthy, "", ""],
  ["nobody reads", "inconclusive", healthy, "", "0 write ok"],
  ["nobody leads", "inconclusive", "0 lead ok", "", ""],
])("after the faults, %s: %s", (_what, verdict, before, once, again) => {
  expect(verdictOf(before, once, again)).toBe(verdict);
});

test("a final model also checks the operations of the recovery", () => {
  const text = `nodes = 2\nprogram = "server"
    step = [{ testnet = "kill 1" }, { testnet = "start 1" }, { model = "set" }]`;
  const kinds = parseScenario("file.toml", text).steps.map(({ action }) => action.kind);
  expect(kinds).toEqual(["program", "testnet", "testnet", "recovery", "model"]);
});
