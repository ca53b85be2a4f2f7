/** Scans, syncs and starts cost one `lstat` for each unchanged file, and what they remember for that never hides a change. */
import { beforeAll, describe, expect, test, vi } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { move, remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { group } from "./sim-of-test.ts";
import { countWork } from "./work-counts.ts";

/** ann adds a directory with this many files, which she wrote a moment before. */
async function synced(files: number, prepare = (_ann: Machine): void => undefined) {
  const all = await group({}, { audits: true }, { audits: true });
  const { ann, world, settle } = all;
  const sync = async (machine = ann): Promise<string> => {
    let isOver = false;
    const work = machine.sync({ timeoutMs: 60_000 }).finally(() => (isOver = true));
    await world.time.runUntil(world.time.nowMs + 100_000, () => isOver);
    return (await work).outcome;
  };
  const restart = async (machine: Machine, meanwhile = (): void => undefined): Promise<void> => {
    await Promise.all([machine.stop(), settle()]);
    meanwhile();
    await world.run(5_000);
    world.start(machine);
    await settle();
  };
  await restart(ann, () => {
    for (let at = 0; at < files; at++) save(ann, `d/${at}`, `file ${at}`);
    prepare(ann);
  });
  return { ...all, sync, restart };
}
type Synced = Awaited<ReturnType<typeof synced>>;

function readsOn(...machines: Machine[]): string[] {
  const paths: string[] = [];
  for (const machine of machines)
    machine.beforeCall = (call, [path]) => void (call === "read" && paths.push(path as string));
  return paths;
}

describe("with 400 more files", () => {
  const sizes = [80, 480];
  const groups: Synced[] = [];
  beforeAll(async () => {
    for (const size of sizes) groups.push(await synced(size));
  });

  test("not even the first sync reads a file again", async () => {
    for (const { ann, bob, sync } of groups) {
      const reads = readsOn(ann, bob);
      expect([await sync(), reads]).toEqual(["synced", []]);
    }
  });

  const operations: Record<string, [walks: number, (each: Synced) => Promise<void>]> = {
    "a sync after a save": [
      1,
      async ({ ann, bob, settle, sync }) => {
        save(ann, "d/0", "edited");
        await settle();
        expect([await sync(), treeOf(bob)["d/0"]]).toEqual(["synced", "edited"]);
      },
    ],
    "a rescan and a scrub": [
      1,
      async ({ ann, settle }) => {
        ann.running!.engine.rescan();
        ann.running!.engine.scrub();
        await settle();
      },
    ],
    "a restart and a sync": [
      2,
      async ({ ann, restart, sync }) => {
        await restart(ann);
        expect(await sync()).toBe("synced");
      },
    ],
  };

  test.each(Object.entries(operations))(
    "%s adds only their lstat calls",
    async (_what, [walks, run]) => {
      const works = [];
      for (const each of groups) {
        await each.sync();
        works.push(await countWork([each.ann, each.bob], () => run(each)));
      }
      const [small, large] = works;
      expect(large![0]!.calls).toBeGreaterThan(480 * walks);
      for (const [at, { calls, rows }] of large!.entries()) {
        expect(calls - small![at]!.calls).toBeLessThan(400 * walks + 100);
        expect(rows - small![at]!.rows).toBeLessThan(200);
      }
    },
  );
});

test("a file that was mapped before the flush of the file system is still noticed", async () => {
  const write = (ann: Machine, text: string) => ann.files.writeMapped(ann.files.find("d/0")!, text);
  const { ann, bob, sync } = await synced(40, (machine) => write(machine, "first "));
  expect(ann.running!.index.base("d/0")!.stat!.isSettled).toBe(true);
  for (const text of ["second", "third "]) {
    write(ann, text);
    expect([await sync(), treeOf(bob)["d/0"]]).toEqual(["synced", text]);
  }
});

test("without a flush of the file system, old files are read again once", async () => {
  const { ann, sync, world } = await synced(40, ({ files }) => {
    vi.spyOn(files, "flushAll").mockThrow(new Error("no sync program"));
  });
  await world.run(400_000);
  const reads = readsOn(ann);
  expect([await sync(), await sync(), reads.length]).toEqual(["synced", "synced", 40]);
});

test("sync finds edits, deletions and renames without notifications, in known and in new files", async () => {
  const { ann, bob, sync } = await synced(80);
  ann.eventLoss = 1;
  const changes = [
    () => save(ann, "d/new", "n"),
    () => remove(ann, "d/new"),
    () => save(ann, "d/1", "FILE 1"),
    () => remove(ann, "d/2"),
    () => move(ann, "d/3", "d/moved"),
  ];
  await sync();
  for (const change of changes) {
    change();
    expect([await sync(), treeOf(bob)]).toEqual(["synced", treeOf(ann)]);
  }
});

test("what is remembered is void after an earlier release has changed bases", async () => {
  const { ann, bob, restart, settle, sync } = await synced(40);
  await sync();
  const { index } = ann.running!;
  vi.spyOn(index.stats, "onChanged").mockReturnValue();
  vi.spyOn(index, "update").mockImplementation(
    (change) => (index.meta = { ...index.meta!, ...change }),
  );
  save(ann, "d/new", "n");
  await settle();
  expect(treeOf(bob)).toHaveProperty(["d/new"]);
  await restart(ann, () => remove(ann, "d/new"));
  expect(treeOf(bob)).toEqual(treeOf(ann));
});

test("a member that lacks a file still says so after its restart", async () => {
  const { ann, bob, restart, sync, world } = await synced(1);
  world.silent.add(ann);
  save(ann, "late", "l");
  expect(await sync()).not.toBe("synced");
  expect(bob.running!.state.changesAfter(bob.running!.index.gaps.revision, 1)).toEqual([]);
  await restart(bob);
  expect(await sync()).not.toBe("synced");
  world.silent.clear();
  expect([await sync(), treeOf(bob)["late"]]).toEqual(["synced", "l"]);
});

test("members scan at the same time", async () => {
  const options = { audits: true, platform: "windows" } as const;
  const { ann, bob, world } = await group({ a: "a", b: "b" }, options, options);
  await world.run(120_000);
  for (const machine of [ann, bob]) machine.readMs = 10_000;
  const [{ outcome }] = await Promise.all([ann.sync({ timeoutMs: 30_000 }), world.run(60_000)]);
  expect(outcome).toBe("synced");
});

test("a file that arrives during a member's scan does not make it scan again", async () => {
  const { ann, bob, world } = await group({ a: "a" }, { audits: true }, { audits: true });
  await world.run(120_000);
  const { disk } = bob.running!;
  const scan = disk.scan;
  let scans = 0;
  vi.spyOn(disk, "scan").mockImplementation(async (requests) => {
    const scanned = await scan(requests);
    if (requests[0]!.path !== "" || ++scans > 1) return scanned;
    save(ann, "late", "l");
    await bob.running!.clock.sleep(5_000);
    expect(treeOf(bob)).toHaveProperty("late");
    return scanned;
  });
  const [{ outcome }] = await Promise.all([bob.sync(), world.run(60_000)]);
  expect([outcome, scans]).toEqual(["synced", 1]);
});
