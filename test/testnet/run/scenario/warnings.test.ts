import { expect, test } from "vitest";
import { failOnWarnings, otherWarningsOf } from "../../../../testnet/run/scenario/warnings.ts";

const warnings = ["nothing was replicated"];

test.each([{ ok: true }, { ok: false, inconclusive: true }] as const)(
  "a strict run fails %j for its warning, and shows it once",
  (verdict) => {
    const result = { ...verdict, seen: "", warnings };
    const failed = failOnWarnings(result);
    expect(failed).toEqual({ ok: false, seen: "warning: nothing was replicated", warnings });
    expect([otherWarningsOf([result]), otherWarningsOf([failed])]).toEqual([warnings, []]);
  },
);

test("a warning does not replace a contradiction", () => {
  expect(failOnWarnings({ ok: false, seen: "stale read", warnings }).seen).toBe("stale read");
});
