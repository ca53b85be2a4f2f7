import { expect, test } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import {
  checkRounds,
  interruptedText,
  passedText,
  stoppedError,
} from "../../../../testnet/commands/partition-test/conclusion.ts";

const good = { findings: [], difference: undefined, allEqualMs: 900 };
const unequal = { findings: [], difference: "a folder differs", allEqualMs: null };

test("a pass names the slowest round, and never rounds its time down", () => {
  expect(passedText([good, { ...good, allEqualMs: 25_419 }], 4)).toContain(
    "within 25.5 s after each",
  );
});

test("a round that never became equal fails the test", () => {
  expect(() => checkRounds([good, unequal], [], 1)).toThrow(/^failed: .* 1 of 2 rounds/);
});

test("an early end hides no failed round, and keeps the error's code", () => {
  expect(interruptedText([good, unequal])).toMatch(/^interrupted: .*2 rounds, of which 1 failed$/);
  expect(stoppedError([], new CoterieError("TIMEOUT", "too slow"))).toMatchObject({
    code: "TIMEOUT",
    message: "failed: the test stopped before any round had finished (too slow)",
  });
});
