import { expect, test } from "vitest";
import { copyLosers } from "../../../../src/features/files/folders/copy-losers.ts";
import { bytesId, hashOf } from "../../../../src/features/files/folders/model/content.ts";
import { conflictCopyOf } from "../../../../src/features/files/folders/model/paths.ts";
import { liveVersions } from "../../../../src/features/files/folders/store/versions.ts";
import { save, treeOf } from "../../../../sim/folders/user.ts";
import { group, withoutTags } from "./sim-of-test.ts";

/** The version by bob loses, and bob never resolves that. His machine still serves blocks, as a keeper would. */
async function withLoser() {
  const all = await group({ x: "first" });
  const { ann, bob, meet, settle } = all;
  bob.side = 1;
  save(bob, "x", "loser");
  await settle();
  save(ann, "x", "winner");
  await settle();
  void bob.running!.engine.stop();
  await meet();
  const { engine, index } = ann.running!;
  const copy = async (): Promise<string[]> => {
    const left = copyLosers(ann.running!, engine, new AbortController().signal);
    await settle();
    return left;
  };
  const conflicts = () => [...index.conflicts.entries()];
  expect(conflicts()).toEqual([["x", "loser"]]);
  return { ...all, conflicts, copy };
}

test("a losing version becomes a conflict copy with its author and time, and loses no more", async () => {
  const { ann, bob, conflicts, copy } = await withLoser();
  expect(await copy()).toEqual([]);
  expect(withoutTags(treeOf(ann))).toEqual({ x: "winner", "x.conflict": "loser" });
  expect(conflicts()).toEqual([[expect.stringContaining("conflict"), "copy"]]);
  expect(liveVersions(ann.running!.state, conflicts()[0]![0])).toMatchObject([
    { editor: bob.running!.self, mtimeMs: Math.floor(bob.files.find("x")!.mtimeMs) },
  ]);
});

test("one that nobody can supply is named, and stays", async () => {
  const { world, ann, bob, conflicts, copy } = await withLoser();
  world.silent.add(bob);
  expect(await copy()).toEqual(["x"]);
  expect([treeOf(ann), conflicts()]).toEqual([{ x: "winner" }, [["x", "loser"]]]);
});

test("a file that has the name of the copy is not replaced", async () => {
  const { ann, conflicts, copy, settle } = await withLoser();
  const path = conflictCopyOf("x", hashOf("loser"), 0);
  save(ann, path, "other work");
  await settle();
  expect(await copy()).toEqual(["x"]);
  expect(treeOf(ann)[path]).toBe("other work");
  expect(conflicts()).toContainEqual(["x", "loser"]);
});

test("a winner that has yet to arrive is not overwritten", async () => {
  const { world, ann, bob, carl, meet, settle } = await group({ x: "first" }, {}, {}, {});
  [bob.side, carl.side] = [1, 2];
  for (const machine of [bob, carl]) {
    save(machine, "x", machine.name);
    await settle();
    void machine.running!.engine.stop();
  }
  world.silent.add(carl);
  await meet();
  const left = copyLosers(ann.running!, ann.running!.engine, new AbortController().signal);
  await settle();
  await left;
  const hashes = liveVersions(ann.running!.state, "x").map(({ content }) => bytesId(content));
  expect(hashes).toContain(`${hashOf("carl")}-4`);
});
