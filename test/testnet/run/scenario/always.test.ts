import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { growingHistoryCheck } from "../../../../testnet/run/scenario/always.ts";
import { Evidence } from "../../../../testnet/run/scenario/evidence.ts";
import { historyPath } from "../../../../testnet/lab/record/history-file.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const leader = {
  kind: "model",
  model: "leader",
  lastReads: false,
  eventually: false,
  always: true,
} as const;

/** Writes the events of `lead`, such as `0 invoke`. */
function writeHistory(dir: string, ...events: readonly string[]): void {
  const lines = events.map((event) => {
    const [process, type] = event.split(" ");
    return `${JSON.stringify({ process, type, f: "lead" })}\n`;
  });
  writeFileSync(historyPath(dir), lines.join(""));
}

test("a contradiction in a growing history is found while it is written", async () => {
  const dir = temporaryFolder();
  const check = growingHistoryCheck(
    leader,
    new Evidence(dir, { nodes: 1, steps: [], allowInconclusive: false }),
  );
  expect(await check(false)).toMatchObject({ ok: true }); // nothing is written yet
  writeHistory(dir, "0 invoke", "1 invoke");
  await check(false);
  const { ok, seen } = await check(false);
  expect(ok).toBe(false);
  expect(seen).toMatch(/^two leaders at once/);
});

test("an attempt to lead that fails contradicts nothing", async () => {
  const dir = temporaryFolder();
  const check = growingHistoryCheck(
    leader,
    new Evidence(dir, { nodes: 1, steps: [], allowInconclusive: false }),
  );
  writeHistory(dir, "0 invoke", "1 invoke");
  expect(await check(false)).toMatchObject({ ok: true });
  writeHistory(dir, "0 invoke", "1 invoke", "1 fail");
  expect(await check(false)).toMatchObject({ ok: true });
  expect(await check(true)).toEqual({ ok: true, seen: "2 operations" });
});
