/** What becomes of displaced files that programs still write to, with and without their rows. */
import { describe, expect, test } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { fail, type SimInode } from "../../../../sim/folders/sim-files.ts";
import { save, treeOf } from "../../../../sim/folders/user.ts";
import { historyDirectory } from "../../../../src/features/files/folders/disk/folder-disk.ts";
import { during, partsOf } from "./parts-of-test.ts";
import { group } from "./sim-of-test.ts";

const hourMs = 3_600_000;

const write = (inode: SimInode, nowMs: number): void =>
  void Object.assign(inode, { data: "own", mtimeMs: nowMs });

/** Each file is named after what happens to it in history. */
const fates: Record<string, (inode: SimInode, nowMs: number) => unknown> = {
  untouched: () => undefined,
  "text.md": () => undefined,
  touched: (inode, nowMs) => (inode.mtimeMs = nowMs),
  written: write,
  unreadable: write,
  grown: (inode) => (inode.data += " and more"),
  mapped: (inode) => (inode.data = "own"),
};

/** bob's history has a file for each fate. On Windows, no flush rules out a write through a mapping. */
async function displaced(hasRows: boolean) {
  const paths = [...Object.keys(fates), "removed"];
  const files = Object.fromEntries(paths.map((path) => [path, "old"]));
  const { ann, bob, settle, world } = await group(files, {}, { platform: "windows" });
  const inodes = new Map(Object.keys(fates).map((path) => [path, bob.files.find(path)!]));
  for (const path of paths) save(ann, path, "new");
  await settle();
  const { history, index } = await partsOf(world, bob);
  bob.files.unlink(index.history("removed")[0]!.file!);
  for (const [path, past] of hasRows ? [] : [...index.allHistory()]) index.forgetPast(path, past);
  for (const [path, inode] of inodes) fates[path]!(inode, bob.wallMs());
  bob.beforeCall = (call, [path]) =>
    void (call === "read" && String(path).endsWith("-unreadable") && fail("EIO"));
  const where = (inode: SimInode): string => {
    const [path] = bob.files.walk().find(([, each]) => each === inode) ?? [];
    return path === undefined ? "pruned" : path.startsWith(historyDirectory) ? "kept" : "returned";
  };
  const outcome = () => Object.groupBy(inodes.keys(), (path) => where(inodes.get(path)!));
  return { bob, history, index, outcome, world };
}

/** Names the files in history as releases did that recorded no digest. */
function dropDigests({ files }: Machine): void {
  for (const name of files.list(historyDirectory)) {
    const [from, to] = [name, name.replace(/_\w{8}-/, "-")];
    files.rename(`${historyDirectory}/${from}`, `${historyDirectory}/${to}`);
  }
}

test.each([
  [true, 1, [], ["written", "grown"]],
  [true, 31 * 24, ["untouched"], ["written", "grown", "mapped"]],
  [false, 1, [], ["written", "grown", "mapped"]],
  [false, 29 * 24, [], []],
  [false, 31 * 24, ["untouched", "text.md", "touched"], ["written", "grown", "mapped"]],
])(
  "with rows: %s, after %i hours, %j are pruned and %j return",
  async (hasRows, hours, pruned, returned) => {
    const { bob, history, outcome, world } = await displaced(hasRows);
    bob.clockOffsetMs = hours * hourMs;
    await during(world, history.maintain());
    await world.run(3_000);
    await during(world, history.maintain());
    expect({ pruned: [], returned: [], ...outcome() }).toMatchObject({ pruned, returned });
  },
);

test("a file that was only touched is pruned at the next turn", async () => {
  const { bob, history, outcome, world } = await displaced(true);
  bob.clockOffsetMs = 31 * 24 * hourMs;
  await during(world, history.maintain());
  history.postpone(0);
  await during(world, history.maintain());
  expect(outcome().pruned).toEqual(["untouched", "touched"]);
});

test.each([
  [29, ["untouched"]],
  [31, []],
])("after %i days, the rows of pruned files name %j", async (days, named) => {
  const { bob, history, index, outcome, world } = await displaced(true);
  Object.assign(bob, { clockOffsetMs: days * 24 * hourMs, historyCap: 0 });
  await during(world, history.maintain());
  expect(outcome().pruned).toContain("untouched");
  const rows = [...index.allHistory("untouched")];
  expect(rows.map(([path, { file }]) => file ?? path)).toEqual(named);
});

describe("without a row or a digest", () => {
  test("a file is not taken for an edited one", async () => {
    const { bob, history, world } = await displaced(false);
    dropDigests(bob);
    const before = treeOf(bob);
    await during(world, history.maintain());
    expect(treeOf(bob)).toEqual(before);
  });

  test("a later time shows a write after a rollback", async () => {
    const { bob, history, outcome, world } = await displaced(false);
    dropDigests(bob);
    await during(world, history.rescueUnrecorded(0));
    expect(outcome().returned).toEqual(["touched", "written"]);
  });
});

test("a file that a user has put into history is left alone", async () => {
  const { bob, history, world } = await displaced(false);
  save(bob, `${historyDirectory}/notes`, "mine");
  bob.clockOffsetMs = 31 * 24 * hourMs;
  await during(world, history.maintain());
  expect(bob.files.list(historyDirectory)).toEqual([expect.stringMatching(/unreadable$/), "notes"]);
});

test("a file without a row that cannot be looked at stays, and stops nothing", async () => {
  const { bob, history, outcome, world } = await displaced(false);
  bob.beforeCall = (call, [path]) =>
    void (call === "stat" && String(path).endsWith("-written") && fail("EIO"));
  await during(world, history.maintain());
  expect(outcome().kept).toContain("written");
  expect(outcome().returned).toContain("grown");
});

test("the row of a version that was overwritten here expires too", async () => {
  const { ann, settle, world } = await group({ x: "old" }, { platform: "windows" });
  save(ann, "x", "new");
  await settle();
  const { history, index } = await partsOf(world, ann);
  expect(index.history("x")).toHaveLength(1);
  ann.clockOffsetMs = 31 * 24 * hourMs;
  await during(world, history.maintain());
  expect([index.history("x"), treeOf(ann)]).toEqual([[], { x: "new" }]);
});
