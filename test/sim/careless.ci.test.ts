import { expect, test } from "vitest";
import { Hazards } from "../../sim/careless/hazards.ts";
import { Mishaps } from "../../sim/careless/mishaps.ts";
import { Undos } from "../../sim/careless/undos.ts";

const upTo = (last: number): number[] => Array.from({ length: last }, (_, at) => at + 1);

/** Returns the kinds of event that occurred. */
async function expectToPass(
  Story: typeof Mishaps | typeof Undos | typeof Hazards,
  seeds: readonly number[],
): Promise<string[]> {
  const happened = new Set<string>();
  for (const seed of seeds) {
    const outcome = await new Story(seed, undefined).run();
    expect(outcome.violations, `story ${seed} of ${Story.name}`).toEqual([]);
    for (const [event, times] of Object.entries(outcome.happened!))
      if (times > 0) happened.add(event);
  }
  return [...happened];
}

test("careless users get back what they were promised", async () => {
  // The large seeds mix the deletions, imports and undos with rollbacks.
  const large = [
    7001538, 8003238, 62000276, 64001068, 65000689, 66003559, 67002403, 68000765, 69000815,
    70001456,
  ];
  expect(await expectToPass(Mishaps, [...upTo(30), ...large])).toEqual(
    expect.arrayContaining([
      "rolled back",
      "imported",
      "brought back by a notice",
      "brought back from history",
    ]),
  );
});

test("an undo restores once and harms nothing, whoever else undoes or writes", async () => {
  expect(await expectToPass(Undos, upTo(40))).toEqual(
    expect.arrayContaining(["parted", "followed status", "undo: restore", "undo: none"]),
  );
});

test("the way back outlasts a wrong clock, a full history and a full disk", async () => {
  expect(await expectToPass(Hazards, upTo(30))).toEqual(
    expect.arrayContaining([
      "set a wrong clock",
      "overflowed the history",
      "left unseen work",
      "filled the disk",
    ]),
  );
});
