/** Which versions lose to others, and which local changes count as the loss of a file. */
import { expect, test } from "vitest";
import { Backlog } from "../../../../src/features/files/folders/engine/backlog.ts";
import {
  Deletions,
  isDamage,
  isDeletion,
} from "../../../../src/features/files/folders/engine/deletions.ts";
import type { EngineDeps, Task } from "../../../../src/features/files/folders/engine/parts.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import {
  absent,
  bytesId,
  type Content,
} from "../../../../src/features/files/folders/model/content.ts";
import { mergeIdOf } from "../../../../src/features/files/folders/model/merge-id.ts";
import { ignoreFile } from "../../../../src/features/files/folders/model/paths.ts";
import {
  contendersOf,
  vectorOf,
  type Version,
  winnerOf,
} from "../../../../src/features/files/folders/model/planner.ts";
import { indexOfTest } from "./index-of-test.ts";
import { contentOf, versionOf } from "./versions-of-test.ts";

const mergeId = mergeIdOf({ A: "1", B: "1" }, contentOf("m"));
const named: Record<string, Version> = {
  merge: { ...versionOf("m"), isMerge: true, mergeId },
  edited: { ...versionOf("e"), mergeId },
  "-copy": {
    ...versionOf("-"),
    content: { kind: "deleted", removed: bytesId(contentOf("a")), wasCopy: true },
  },
};
const liveOf = (names: string): Version[] =>
  names.split(" ").map((name) => named[name] ?? versionOf(name));

test.each([
  ["a -a", "a"],
  ["a b -copy", "b"],
  ["merge a -m", "a"],
  ["merge -a", "merge"],
  ["merge edited", "edited"],
  ["merge merge", "merge merge"],
  ["merge a", "merge a"],
])("of %j, %j may win", (live, contenders) => {
  expect(contendersOf(liveOf(live))).toEqual(liveOf(contenders));
});

test.each([
  ["a b", false, "a"],
  ["- b", false, "b"],
  ["a /", false, "/"],
  ["a", true, "/"],
])("of %j (with a live child: %s), %j wins", (live, hasLiveChild, winner) => {
  expect(winnerOf({ live: liveOf(live), hasLiveChild })).toEqual(contentOf(winner));
});

test("a base covers equal bytes and deletions, but no rival", () => {
  expect(Object.keys(vectorOf(contentOf("a"), liveOf("a*@A1 b@B1 -@C1")))).toEqual(["A", "C"]);
});

const fileOf = (size: number, noise?: "random"): Content => ({
  kind: "file",
  hash: "",
  size,
  isExecutable: false,
  ...(noise && { noise }),
});
const taskOf = (before: Content | undefined, content: Content, rest: Partial<Task> = {}): Task => {
  const base = before && { ...versionOf("a"), content: before, id: 1 };
  return { path: "x", step: "publish", seen: { content }, base, live: [], winner: absent, ...rest };
};

test.each<[string, Task, string]>([
  ["a deletion", taskOf(fileOf(9), absent), "deletion"],
  ["a file that has yet to arrive", taskOf(undefined, absent, { step: "apply" }), "nothing"],
  ["a new file", taskOf(undefined, fileOf(0)), "nothing"],
  ["a truncation", taskOf(fileOf(1e6), fileOf(0)), "damage"],
  ["a reader's truncation", taskOf(fileOf(1e6), fileOf(0), { step: "withhold" }), "nothing"],
  ["an emptied ignore file", taskOf(fileOf(1e6), fileOf(0), { path: ignoreFile }), "nothing"],
  ["an edit of a tiny file", taskOf(fileOf(1), fileOf(1)), "nothing"],
  ["a large rest", taskOf(fileOf(1e9), fileOf(folderLimits.truncatedBytesMax + 1)), "nothing"],
  ["noise in place of text", taskOf(fileOf(1e6), fileOf(1e6, "random")), "damage"],
  ["noise in place of noise", taskOf(fileOf(1e6, "random"), fileOf(1e6, "random")), "nothing"],
  ["text in place of noise", taskOf(fileOf(1e6, "random"), fileOf(1e6)), "nothing"],
])("only deleted, emptied and wiped files are losses: %s", (_what, task, loss) => {
  expect([isDeletion(task), isDamage(task)]).toEqual([loss === "deletion", loss === "damage"]);
});

test.each([
  ["has the inode of a lost one", 0],
  ["has another inode", 20],
])("an old equal file that %s leaves %i deletions held", async (what, held) => {
  const { clock, index, pass, put } = indexOfTest();
  const paths = Array.from({ length: 20 }, (_, at) => `f${at}`);
  for (const path of paths) put(path, `the text of ${path}`);
  put(
    "renamed",
    "the text of f0",
    what === "has another inode" ? {} : { stat: index.base("f0")!.stat },
  );
  // Directories never count.
  put("d", "/");
  await pass(3_600_000);
  const deps = { clock, index, self: "A" } as unknown as EngineDeps;
  const deletions = new Deletions(deps, new Backlog(clock, () => undefined), () => undefined);
  for (const path of [...paths, "d"]) deletions.offer(taskOf(undefined, absent, { path }));
  await pass(folderLimits.deletionRestMs + 1);
  await deletions.review();
  expect([deletions.heldFiles, deletions.paths.has("f1")]).toEqual([held, held > 0]);
});
