/** planted-bugs.slow.test.ts runs the plants. This test notices sooner when an edit of the source has outdated one. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { plants } from "../../sim/planted-bugs.ts";
import { regressions } from "../../sim/years/regressions.ts";
import { root } from "../../harness/daemon-process.ts";

test("the text that each plant replaces is in its file", () => {
  const outdated = Object.entries({ ...plants, ...regressions }).flatMap(([name, plant]) =>
    plant.file === undefined || readFileSync(join(root, plant.file), "utf8").includes(plant.from)
      ? []
      : `${name}: ${plant.file}: ${plant.from}`,
  );
  expect(outdated).toEqual([]);
});
