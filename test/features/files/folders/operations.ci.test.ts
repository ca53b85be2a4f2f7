/** When a file may be displaced, and where one goes that has lost a conflict or was written too late. */
import { describe, expect, test, vi } from "vitest";
import { fail } from "../../../../sim/folders/sim-files.ts";
import { remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { Operations } from "../../../../src/features/files/folders/engine/operations.ts";
import type { Task } from "../../../../src/features/files/folders/engine/parts.ts";
import type { Predecessors } from "../../../../src/features/files/folders/engine/predecessors.ts";
import {
  absent,
  bytesId,
  directory,
} from "../../../../src/features/files/folders/model/content.ts";
import { conflictCopyOf } from "../../../../src/features/files/folders/model/paths.ts";
import { during, partsOf } from "./parts-of-test.ts";
import { group } from "./sim-of-test.ts";
import { contentOf } from "./versions-of-test.ts";

const copyOf = (path: string, text: string, attempt = 0): string =>
  conflictCopyOf(path, bytesId(contentOf(text)), attempt);

/** Another member has deleted `path`, which bob has downloaded. */
async function deleted(files: Record<string, string>, path = "x") {
  const { bob, world } = await group(files);
  const parts = await partsOf(world, bob);
  const operations = new Operations(parts, {
    onMovedAside: () => undefined,
  } as unknown as Predecessors);
  const seen = (await during(world, parts.observer.observeNow(path)))!;
  const task: Task = {
    path,
    seen,
    base: parts.index.base(path),
    step: "apply",
    live: [],
    winner: absent,
  };
  const changesOf = async (rest: Partial<Task> = {}) =>
    (await during(world, operations.of([{ ...task, ...rest }]))).map(({ change }) => change);
  return { bob, changesOf, parts, task };
}

test.each([
  ["a download", 500, "now"],
  ["a download", 0, "later"],
  ["an own edit", 500, "later"],
  ["an own edit", 5_000, "now"],
  ["an own edit", -5_000, "now"],
  ["an unsent file", 500, "later"],
  ["a racy reading", 5_000, "after another reading"],
])("%s that is %i ms old is removed %s", async (what, ageMs, when) => {
  const { bob, changesOf, parts, task } = await deleted({ x: "1" });
  const retries = vi.spyOn(parts.backlog, "add");
  const stat = { ...task.seen.stat!, mtimeMs: bob.wallMs() - ageMs + 0.25 };
  const base = what === "an own edit" ? { ...task.base!, author: parts.self } : task.base;
  const changes = await changesOf({
    seen: { ...task.seen, stat, isRacy: what === "a racy reading" },
    base: what === "an unsent file" ? undefined : base,
  });
  expect(changes).toHaveLength(Number(when === "now"));
  expect(retries).toHaveBeenCalledTimes(Number(when === "later"));
});

test("a directory is removed only after its children", async () => {
  const { changesOf, parts } = await deleted({ "d/x": "1" }, "d");
  const seen = { content: directory };
  expect(await changesOf({ seen })).toEqual([]);
  parts.index.setBase("d/x", undefined);
  expect(await changesOf({ seen })).toEqual([{ kind: "rmdir", path: "d" }]);
});

describe("a file that has lost a conflict", () => {
  const [first, second] = [copyOf("x", "lost"), copyOf("x", "lost", 1)];

  test.each([
    ["is free", [{ kind: "move", path: first }]],
    ["has another file", [{ kind: "move", path: second }]],
    ["has an unsent deletion", [{ kind: "move", path: second }]],
    ["has its bytes", [{ kind: "remove", path: "x" }]],
    ["cannot be read", []],
  ])("is kept if the name of its copy %s", async (what, changes) => {
    const hasBase = what === "has an unsent deletion";
    const { bob, changesOf, parts } = await deleted({
      x: "lost",
      ...(hasBase && { [first]: "lost" }),
    });
    if (hasBase) remove(bob, first);
    else if (what !== "is free") save(bob, first, what === "has another file" ? "other" : "lost");
    if (what === "cannot be read")
      bob.beforeCall = (call) => (call === "read" ? fail("EIO") : undefined);
    expect(await changesOf({ step: "resolve" })).toMatchObject(changes);
    expect(parts.backlog.problems.has("x")).toBe(changes.length === 0);
  });
});

describe("a late write to a file in history", () => {
  async function written(platform: "linux" | "windows" = "linux") {
    const { ann, bob, settle, world } = await group({ "d/x": "old" }, {}, { platform });
    const inode = bob.files.find("d/x")!;
    save(ann, "d/x", "new");
    await settle();
    const { history, index, observer } = await partsOf(world, bob);
    observer.hasModes = bob.files.rules.hasModes;
    Object.assign(inode, { data: "late", mtimeMs: bob.wallMs() - 5_000 });
    /** Resolves with the paths and modes of the files that have the write. */
    const rescue = async () => {
      await during(world, history.maintain());
      const paths = Object.entries(treeOf(bob)).filter(([, text]) => text === "late");
      return paths.map(([path]) => [path, bob.files.stat(path)!.mode]);
    };
    return { bob, index, rescue };
  }

  test("returns beside its file, under a name that is free", async () => {
    const { bob, rescue } = await written();
    save(bob, copyOf("d/x", "late"), "other");
    expect(await rescue()).toEqual([[copyOf("d/x", "late", 1), 0o644]]);
  });

  test.each(["directory", "row"])(
    "returns to the top as a private file if its %s is gone",
    async (what) => {
      const { bob, index, rescue } = await written();
      if (what === "directory") remove(bob, "d");
      else index.forgetPast("d/x", index.history("d/x")[0]!);
      expect(await rescue()).toEqual([[copyOf("x", "late"), 0o600]]);
    },
  );

  test("gets no mode where there are none, since some file systems refuse that", async () => {
    const { bob, rescue } = await written("windows");
    remove(bob, "d");
    bob.beforeCall = (call) => (call === "chmod" ? fail("EPERM") : undefined);
    expect(await rescue()).toEqual([[copyOf("x", "late"), 0o644]]);
  });

  test("makes no copy if the file has another name in the folder", async () => {
    const { bob, index, rescue } = await written();
    bob.files.link(index.history("d/x")[0]!.file!, "mine");
    expect(await rescue()).toEqual([["mine", 0o644]]);
  });
});
