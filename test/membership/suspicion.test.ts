import { expect, test } from "vitest";
import { deadlineOf, unheardSince } from "../../src/membership/suspicion.ts";

const plain = { startMs: 1_000, healthMultiplier: 1, heldUntilMs: 0 };
const unhealthy = { ...plain, healthMultiplier: 3 };
const held = { ...plain, heldUntilMs: 7_500 };
const loaded = { loadMultiplier: 2, isOverloaded: false };

test.each<[string, Parameters<typeof deadlineOf>, number]>([
  ["a healthy node waits 2.6 s", [plain], 3_600],
  ["an unhealthy node waits longer", [unhealthy], 8_800],
  ["a member without a record gets 15 s", [unheardSince(1_000)], 16_000],
  ["a hold delays the deadline", [held], 7_500],
  ["a hold never advances it", [{ ...plain, heldUntilMs: 2_000 }], 3_600],
  ["a busy member outlasts a hold", [held, 12_000], 12_000],
  ["load delays the deadline", [plain, 0, loaded], 6_200],
  ["health and load do not multiply", [unhealthy, 0, loaded], 8_800],
  ["an overloaded node waits a minute", [plain, 0, { ...loaded, isOverloaded: true }], 61_000],
])("%s", (_, facts, deadlineMs) => {
  expect(deadlineOf(...facts)).toBe(deadlineMs);
});
