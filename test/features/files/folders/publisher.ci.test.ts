import { expect, test } from "vitest";
import { limits } from "../../../../src/core/limits.ts";
import type { Task } from "../../../../src/features/files/folders/engine/parts.ts";
import { Publisher } from "../../../../src/features/files/folders/engine/publisher.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import {
  absent,
  type Content,
  directory,
  hashOf,
} from "../../../../src/features/files/folders/model/content.ts";
import { revisionsOf } from "../../../../src/features/files/folders/store/versions.ts";
import { during, partsOf } from "./parts-of-test.ts";
import { group } from "./sim-of-test.ts";
import { contentOf, versionOf } from "./versions-of-test.ts";

/** `publish` resolves with true if the path got a new entry, or else with its problem or false. */
async function publishing() {
  const { ann, world } = await group({ "d/x": "old" });
  const parts = await partsOf(world, ann);
  const { backlog, deletions, index, state } = parts;
  const publish = async (path: string, content: Content, live: Task["live"] = []) => {
    const [before, base] = [revisionsOf(state, path).join(), index.base(path)];
    const task: Task = { path, step: "publish", seen: { content }, base, live, winner: absent };
    await during(world, new Publisher(parts).publish([task]));
    return (
      revisionsOf(state, path).join() !== before || backlog.problems.get(path)?.reason || false
    );
  };
  return { deletions, publish };
}

test("a deletion is published once it is released, and a directory's after its files'", async () => {
  const { deletions, publish } = await publishing();
  expect(await publish("d/x", absent)).toBe(false);
  for (const path of ["d", "d/x"]) deletions.release(path);
  expect([await publish("d", absent), await publish("d", contentOf("a"))]).toEqual([false, false]);
  expect([await publish("d/x", absent), await publish("d", absent)]).toEqual([true, true]);
});

test("a directory with files can be published again", async () => {
  expect(await (await publishing()).publish("d", directory)).toBe(true);
});

test("a file that other members would not accept is named, and replaces nothing", async () => {
  const { publish } = await publishing();
  const sized = (size: number) => ({ kind: "file", hash: hashOf(""), size, isExecutable: false });
  const { fileBytesMax } = folderLimits;
  expect(await publish("d/x", sized(fileBytesMax + 1) as Content)).toContain("larger than 1 TiB");
  expect(await publish("d/x", sized(fileBytesMax) as Content)).toBe(true);
});

test("an edit that cannot name all earlier writers is named, and replaces nothing", async () => {
  const { publish } = await publishing();
  const writers = Array.from({ length: limits.contextWritersMax }, (_, at) => [`w${at}`, "1"]);
  const live = [{ ...versionOf("-old"), vector: Object.fromEntries(writers) }];
  expect(await publish("d/x", contentOf("new"), live)).toContain("over 255 nodes");
});
