import { expect, test } from "vitest";
import { conditions } from "./conditions.ts";
import { worseFigures } from "./table.ts";
import { type Fault, Trial } from "./trial.ts";

async function figuresOf(column: string, faults: Fault[], seed: number) {
  const trial = new Trial(seed, { members: 14, condition: conditions[column]!, faults });
  expect((await trial.run()).violations).toEqual([]);
  return trial.figures;
}

test("with timers 100 ms late, 14 members notice a split within 35 s", async () => {
  const { even, healing } = await figuresOf("late", ["even"], 1);
  expect([even!.falseFailures, healing!.falseFailures]).toEqual([0, 0]);
  expect(even!.seconds).toBeGreaterThan(15);
  expect(even!.seconds).toBeLessThan(35);
});

test("a member that moves soon after an outage is not listed as failed", async () => {
  const { move } = await figuresOf("shared", ["outage", "move"], 3);
  expect(move).toMatchObject({ falseFailures: 0, seconds: 0 });
});

test("a figure is worse if it grows by more than the spread of the recorded seeds", () => {
  const tableOf = (...seconds: (number | null)[]) => ({
    idle: { crash: { falseFailures: [0, 0], seconds, frames: [9, 9] } },
  });
  const counts = [tableOf(5, 7), tableOf(6, 7), tableOf(3, null)].map(
    (table) => [...worseFigures(table, tableOf(3, 5))].length,
  );
  expect(counts).toEqual([0, 1, 1]);
});
