/** What is given up must also go, or the guards of copies would pass by keeping everything. */
import { expect, test } from "vitest";
import { ShareCleanup } from "../../../../../src/features/files/shares/copies/share-cleanup.ts";
import { signal } from "../member-of-test.ts";
import { idleGroup, v1, v2 } from "./idle-group.ts";

test("a version that its owner has replaced goes, except for the blocks that the next one uses", async () => {
  const { join, settings, share } = idleGroup();
  const ann = await join("ann");
  for (const version of [v1, v2]) await ann.hold(version, "shared");
  share("photos", [v2]);
  settings.wallMs++;
  await new ShareCleanup(ann).release("photos", [v1]);
  await ann.blocks.collect(signal);
  expect(v1.blocks.map(({ cid }) => ann.blocks.has(cid))).toEqual([true, false, false]);
});
