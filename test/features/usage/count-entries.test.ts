import { expect, test } from "vitest";
import { registerEntry } from "../../../src/crdt/register.ts";
import { countEntries } from "../../../src/features/usage/count-entries.ts";
import { systemClock } from "../../../src/host/system.ts";
import { createFeatureContext } from "../../support/feature-context.ts";

const value = { kind: "json", bytes: Buffer.from("1") } as const;

test("counting pauses between slices, agrees with the quota, and ends although writes go on", async () => {
  const { node, state } = await createFeatureContext();
  let written = 0;
  const write = (): Promise<unknown> =>
    node.write(
      "board",
      Array.from({ length: 100 }, () => registerEntry(`k${written++}`, value)),
    );
  for (let time = 0; time < 5; time++) await write();
  const { values } = state.quota.usage();
  let [nowMs, pauses] = [0, 0];
  const slowClock = {
    ...systemClock,
    monotonicMs: () => (nowMs += 10),
    sleep: async () => void (++pauses < 50 && (await write())),
  };

  const tallies = await countEntries(state, slowClock, new AbortController().signal);

  expect(tallies.values().reduce((sum, { live }) => sum + live, 0)).toBe(values);
  expect(pauses).toBeGreaterThan(5);
  expect(pauses).toBeLessThan(50);
});
