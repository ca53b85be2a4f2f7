import { expect, test } from "vitest";
import type { PeerId } from "../../src/core/ports.ts";
import { UnavailableIds } from "../../src/reconciliation/progress.ts";

const peer = "peer" as PeerId;
const id = Uint8Array.of(1);

test.each([
  [330_000, 1],
  [330_001, 0],
])("an id that fails again after %i ms counts as %i repeated failures", (laterMs, repeated) => {
  const ids = new UnavailableIds();
  ids.add(peer, id, 0);
  ids.add(peer, id, laterMs);
  expect(ids.repeatedFailures).toBe(repeated);
});

test("a long back-off is not forgotten before it ends", () => {
  const ids = new UnavailableIds();
  for (let failure = 0; failure < 8; failure++) ids.add(peer, id, 0);
  ids.add(peer, Uint8Array.of(2), 3_000_000);
  expect(ids.isBackedOff(peer, id, 3_000_000)).toBe(true);
});
