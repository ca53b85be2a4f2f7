/** An edit costs what it touches, on the member that makes it and on the one that follows. */
import { expect, onTestFinished, test, vi } from "vitest";
import { gracePeriodMs, type Machine } from "../../../../sim/folders/machine.ts";
import { move, remove, save, type Tree } from "../../../../sim/folders/user.ts";
import { createYielder } from "../../../../src/core/concurrency.ts";
import { compactDeletions } from "../../../../src/features/files/folders/compact.ts";
import { Backlog } from "../../../../src/features/files/folders/engine/backlog.ts";
import { Feed } from "../../../../src/features/files/folders/engine/feed.ts";
import { LiveCache } from "../../../../src/features/files/folders/engine/live-cache.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { findWinner } from "../../../../src/features/files/folders/store/live-children.ts";
import { group, notifyInOrder } from "./sim-of-test.ts";
import { countWork, growth, type Work } from "./work-counts.ts";

type Group = Awaited<ReturnType<typeof group>>;

const filesIn = (directory: string, count: number, data?: string): Tree =>
  Object.fromEntries(
    Array.from({ length: count }, (_, at) => [`${directory}/f${at}`, data ?? `${directory} ${at}`]),
  );

async function workOf(
  { ann, bob, settle, trees, world }: Group,
  edit: (ann: Machine) => void,
): Promise<Work[]> {
  // Files that have just changed are read again for a minute.
  await world.run(120_000);
  const work = await countWork([ann, bob], () => {
    notifyInOrder(world, () => edit(ann));
    return settle();
  });
  const [here, there] = trees().map((tree) => JSON.parse(JSON.stringify(tree).normalize()) as Tree);
  expect(there).toEqual(here);
  return work;
}

/** With these, a few files make many batches. The odd size splits the two paths of a rename. */
function useSmallBatches(): void {
  const { batchPaths, downloadFiles } = folderLimits;
  Object.assign(folderLimits, { batchPaths: 15, downloadFiles: 4 });
  onTestFinished(() => void Object.assign(folderLimits, { batchPaths, downloadFiles }));
}

test.for(["linux", "macos", "windows"] as const)(
  "an edit on %s costs the same beside many files",
  async (platform) => {
    const beside = async (count: number): Promise<Work[]> => {
      const members = await group(filesIn("d", count), { platform }, { platform });
      for (const { files } of members.world.machines) files.bytesPerName = 4_000;
      return workOf(members, (ann) => {
        save(ann, "d/f0", "edited", "by rename");
        for (const name of ["Kaffee", "Übung", "e\u0301te\u0301", "写真", "й"])
          save(ann, `d/${name}`, name.length.toString());
        remove(ann, "d/f1");
      });
    };
    expect(growth(await beside(20), await beside(80), 1.4)).toEqual([]);
  },
);

test.for([
  ["fat", "note", [3, 7]],
  ["linux", "\u00e9".repeat(12), [2, 4]],
] as const)(
  "on %s, a save of %s lists its directory only to decide",
  async ([platform, name, counts]) => {
    const members = await group(
      { ...filesIn("d", 20), [`d/${name}`]: "old" },
      { platform },
      { platform },
    );
    await members.world.run(120_000);
    const listings = [0, 0];
    for (const [at, machine] of members.world.machines.entries()) {
      machine.files.bytesPerName = 4_000;
      machine.beforeCall = (call, [path]) =>
        void (call === "list" && path === "d" && listings[at]!++);
    }
    save(members.ann, `d/${name}`, "new");
    await members.world.run(120_000);
    expect(listings).toEqual(counts);
    await workOf(members, (ann) => move(ann, `d/${name}`, `d/${name.toUpperCase()}`));
    expect(members.trees()[1]).toHaveProperty([`d/${name.toUpperCase()}`], "new");
  },
);

test("the winner of a deleted directory is found in slices", async () => {
  const members = await group({ ...filesIn("kept", 20), ...filesIn("gone", 15) });
  await workOf(members, (ann) => remove(ann, "gone"));
  const breathe = vi.fn<() => Promise<void>>();
  const winner = await findWinner(members.bob.running!.state, "gone", breathe);
  expect([winner.kind, breathe.mock.calls.length]).toEqual(["deleted", 15]);
});

test("each file of a deleted tree costs the same at any depth", async () => {
  const deleting = async (count: number, depth: number): Promise<Work[]> => {
    const tree = { ...filesIn("kept", count + 1), ...filesIn(`top${"/d".repeat(depth)}`, count) };
    return workOf(await group(tree), (ann) => remove(ann, "top"));
  };
  // The directories have a cost of their own, and each change checks that no parent is a link.
  const rowsOfFiles = async (depth: number): Promise<Work[]> => {
    const few = await deleting(2, depth);
    const many = await deleting(150, depth);
    return many.map(({ rows }, at) => ({ rows: rows - few[at]!.rows, calls: 0, names: 0 }));
  };
  expect(growth(await rowsOfFiles(0), await rowsOfFiles(8), 1.4)).toEqual([]);
});

test("touching a directory looks at nothing below it", async () => {
  const above = async (count: number): Promise<Work[]> =>
    workOf(await group(filesIn("top/d", count)), (ann) => ann.files.setMtime("top", ann.wallMs()));
  expect(growth(await above(2), await above(50), 1.1)).toEqual([]);
});

test("a directory that leaves and returns at once is scanned", async () => {
  const members = await group(filesIn("top/d", 2));
  await workOf(members, (ann) => {
    move(ann, "top", "away");
    save(ann, "away/d/new", "unreported");
    move(ann, "away", "top");
  });
  expect(members.bob.files.find("top/d/new")?.data).toBe("unreported");
});

test.for(["their directory", "each of them"])(
  "equal files stay out of history when %s is renamed",
  async (what) => {
    useSmallBatches();
    const members = await group(filesIn("old", 60, "same"));
    const inodesIn = (directory: string) =>
      Object.keys(filesIn(directory, 60)).map((path) => members.bob.files.find(path)?.ino);
    const before = inodesIn("old");
    await workOf(members, (ann) => {
      if (what === "their directory") move(ann, "old", "new");
      else for (const name of ann.files.list("old")) move(ann, `old/${name}`, `new/${name}`);
    });
    expect(members.bob.files.list(".coterie/history")).toEqual([]);
    expect(inodesIn("new")).toEqual(before);
  },
);

test.for(["sender", "receiver"])("a save overtakes a first sync with a slow %s", async (slow) => {
  useSmallBatches();
  const { ann, bob, settle, world } = await group({});
  for (const machine of [ann, bob]) machine.crash("kill");
  for (const [path, data] of Object.entries(filesIn("d", 240))) save(ann, path, data);
  await settle();
  world.start(ann);
  if (slow === "receiver") await settle();
  ann.readMs = slow === "sender" ? 4 : 0;
  world.start(bob);
  await world.run(100);
  save(ann, "note", "urgent");
  const { index } = (slow === "sender" ? ann : bob).running!;
  let filesBefore = Infinity;
  index.onBase(({ path, before }) => {
    if (path === "note" && before === undefined) filesBefore = index.totals.files;
  });
  await settle();
  expect(index.totals.files).toBe(241);
  expect(filesBefore).toBeLessThan(120);
});

test("a compacted folder does not read all bases at each start", async () => {
  const withFiles = async (count: number): Promise<Work[]> => {
    const { ann, settle, world } = await group(filesIn("d", count));
    world.startCollecting();
    remove(ann, "d/f0");
    await settle();
    void compactDeletions(ann.running!, createYielder(ann.running!.clock));
    await world.run(1.2 * gracePeriodMs);
    save(ann, "later", "a pass after the collection");
    await settle();
    await Promise.all([ann.running!.engine.stop(), settle()]);
    const feed = new Feed(
      { ...ann.running!, liveCache: new LiveCache(ann.running!.state) },
      new Backlog(ann.running!.clock, () => undefined),
    );
    feed.open();
    return countWork([ann], () => feed.findCollected());
  };
  expect(growth(await withFiles(5), await withFiles(50), 1.1)).toEqual([]);
});
