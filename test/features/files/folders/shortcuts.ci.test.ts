/** The rules by which a folder skips work, each by itself. gaps.ci.test.ts has the gap rows, and the simulator has all of them together. */
import { describe, expect, test, vi } from "vitest";
import { Prng } from "../../../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../../../sim/engine/virtual-clock.ts";
import { SimDisk } from "../../../../sim/machine/sim-disk.ts";
import type { Clock } from "../../../../src/core/ports.ts";
import type { FileStat } from "../../../../src/features/files/folders/disk/file-system.ts";
import type { Disk } from "../../../../src/features/files/folders/disk/folder-disk.ts";
import {
  type KnownStats,
  StatReader,
} from "../../../../src/features/files/folders/disk/stat-list.ts";
import { WriteBack } from "../../../../src/features/files/folders/disk/write-back.ts";
import type { Parts } from "../../../../src/features/files/folders/engine/assemble.ts";
import {
  postponeChecks,
  startChecks,
} from "../../../../src/features/files/folders/engine/postponed-checks.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { directory } from "../../../../src/features/files/folders/model/content.ts";
import { IgnoreRules } from "../../../../src/features/files/folders/model/ignore-rules.ts";
import {
  FolderIndex,
  type NewBase,
} from "../../../../src/features/files/folders/store/folder-index.ts";
import { silentLog } from "../../../../harness/silent-log.ts";

const access = { mode: 0o644, uid: 1, gid: 1 };
const statAt = (ctimeMs: number): FileStat => ({ ino: 7, size: 1, mtimeMs: 0.5, ctimeMs, access });
const file: NewBase = {
  content: { kind: "file", hash: "0".repeat(64), size: 1, isExecutable: false },
  vector: {},
  author: "ann",
  atMs: 1,
  mtimeMs: 1,
  isMerge: false,
  stat: statAt(2.5),
};

/** An index with so many files in the directory `d`. */
function indexWith(files: number) {
  const prng = new Prng(1);
  const clock = new ProcessClock(new VirtualTime(prng), () => 1_000);
  const disk = new SimDisk("ann", prng, { flushesEarly: true });
  const index = new FolderIndex(disk.open(clock), clock, 64);
  index.meta = { storeId: "", counter: 1, isJoining: false, revision: "0" };
  for (let at = 0; at < files; at++) index.setBase(`d/${at}`, file);
  return { clock, disk, index };
}

describe("the stat cache", () => {
  const noRules = new IgnoreRules("");

  function cacheWith(files: number) {
    const { disk, index } = indexWith(files);
    const builds = vi.spyOn(index, "readChildren");
    /** `meanwhile` runs during a rebuild, after the bases were read. */
    const read = (meanwhile: () => unknown = () => undefined, rules = noRules) =>
      index.stats.read("d", rules, async () => void meanwhile());
    return { builds, disk, index, read };
  }

  const vouchesFor = (known: KnownStats, name: string): boolean =>
    new StatReader(known, "unsettled").take(name) !== undefined;

  test.for<[string, Partial<NewBase>]>([
    ["a racy file", { isRacy: true }],
    ["a directory", { content: directory }],
    ["a base that the disk never had", { stat: undefined }],
    ["a file whose access is not recorded", { stat: { ...statAt(2.5), access: undefined } }],
  ])("lists %s, but does not vouch for it", async ([, change]) => {
    const { index, read } = cacheWith(1);
    index.setBase("d/x", { ...file, ...change });
    const reader = new StatReader(await read(), "unsettled");
    expect(reader.untrusted()).toEqual(new Set(["x"]));
    expect(reader.take("0")).toEqual({ ino: 7, size: 1, mtimeMs: 0.5, ctimeMs: 2.5 });
    expect(reader.rest()).toEqual(new Set(["x"]));
    expect([reader.take("x"), reader.take("unknown")]).toEqual([undefined, undefined]);
  });

  test("tells settled files from the others", async () => {
    const { index, read } = cacheWith(2);
    index.setTrust("d/0", index.base("d/0")!, "settled");
    expect(new StatReader(await read(), "settled").untrusted()).toEqual(new Set(["1"]));
  });

  test("stops vouching for a file once it is ignored", async () => {
    const { read } = cacheWith(1);
    expect(vouchesFor(await read(), "0")).toBe(true);
    expect(vouchesFor(await read(undefined, new IgnoreRules("0")), "0")).toBe(false);
  });

  test("marks changed bases, and is rebuilt once an eighth of them are", async () => {
    const { builds, index, read } = cacheWith(16);
    await Promise.all([read(), read()]);
    index.setTrust("d/0", index.base("d/0")!, "racy");
    index.setBase("d/1", undefined);
    const marked = await read();
    expect([marked.changed, builds.mock.calls.length]).toEqual([["0", "1"], 1]);
    expect(["0", "1", "2"].map((name) => vouchesFor(marked, name))).toEqual([false, false, true]);
    index.setBase("d/new", file);
    await read();
    expect([(await read()).changed, builds.mock.calls.length]).toEqual([[], 2]);
  });

  test("has each name of a directory that takes several rows", async () => {
    const count = folderLimits.batchPaths + 1;
    const { read } = cacheWith(count);
    for (const known of [await read(), await read()])
      expect([known.lists.length, new StatReader(known, "settled").rest().size]).toEqual([
        2,
        count,
      ]);
  });

  test("marks a base that changes during a rebuild", async () => {
    const { index, read } = cacheWith(16);
    await read(() => index.setBase("d/0", undefined));
    expect((await read()).changed).toEqual(["0"]);
  });

  test("does not keep a rebuild during which the directory was forgotten", async () => {
    const { index, read } = cacheWith(16);
    await read(() => {
      index.stats.forget("d");
      index.setBase("d/0", undefined);
    });
    expect(vouchesFor(await read(), "0")).toBe(false);
  });

  test("does not put a rebuild under an old stamp after a full disk", async () => {
    const { disk, index, read } = cacheWith(16);
    await read();
    index.meta = { ...index.meta!, counter: 2 };
    disk.faults.full = true;
    const ignoring = await read(() => (disk.faults.full = false), new IgnoreRules("0"));
    index.meta = { ...index.meta, counter: 1 };
    expect([vouchesFor(ignoring, "0"), vouchesFor(await read(), "0")]).toEqual([false, true]);
  });

  test("lasts while this release raises the counter, but not when an earlier one does", async () => {
    const { builds, index, read } = cacheWith(16);
    await read();
    index.update({ counter: 2 });
    await read();
    expect(builds).toHaveBeenCalledTimes(1);
    index.meta = { ...index.meta!, counter: 3 };
    await read();
    expect(builds).toHaveBeenCalledTimes(2);
  });

  test("keeps no rows for a directory that was never read, or is empty", async () => {
    const { disk, index, read } = cacheWith(0);
    const rows = [...disk.rows()];
    await read();
    index.stats.onChanged("d/0");
    expect([...disk.rows()]).toEqual(rows);
  });
});

describe("the write-back mark", () => {
  const beganAt = 100_000.5;

  function writeBackOf(showsWrites = true) {
    const time = { wallMs: beganAt, monotonicMs: 0 };
    const pass = (ms: number): void => {
      time.wallMs += ms;
      time.monotonicMs += ms;
    };
    const flushAll = vi.fn<Disk["flushAll"]>(async () => pass(5_000));
    const clock = { wallMs: () => time.wallMs, monotonicMs: () => time.monotonicMs } as Clock;
    const disk: Partial<Disk> = { flushAll, showsWritesAfterFlush: async () => showsWrites };
    const writeBack = new WriteBack(clock, disk as Disk);
    const covers = (...times: number[]) => times.map((at) => writeBack.covers(statAt(at)));
    return { covers, flushAll, pass, time, writeBack };
  }

  test("covers what was written more than a tick before the flush began", async () => {
    const { covers, writeBack } = writeBackOf();
    expect(covers(1.5)).toEqual([false]);
    await writeBack.flush();
    expect(covers(beganAt - 21, beganAt - 20, beganAt + 1_000)).toEqual([true, false, false]);
    // Whole seconds suggest a file system that counts in steps of two.
    expect(covers(98_000, 99_000)).toEqual([true, false]);
  });

  test("goes back with the clock, and does not come forward with it", async () => {
    const { covers, time, writeBack } = writeBackOf();
    await writeBack.flush();
    time.wallMs -= 60_000;
    const times = [beganAt - 61_000, time.wallMs];
    expect(covers(...times)).toEqual([true, false]);
    time.wallMs += 120_000;
    expect(covers(...times)).toEqual([true, false]);
  });

  test("stays where it was after a flush that fails", async () => {
    const { covers, flushAll, writeBack } = writeBackOf();
    await writeBack.flush();
    flushAll.mockRejectedValue(new Error("no sync program"));
    await writeBack.flush();
    expect(covers(1.5, beganAt + 1_000)).toEqual([true, false]);
  });

  test("covers nothing where a mapping can still write unseen", async () => {
    const { covers, writeBack } = writeBackOf(false);
    await writeBack.flush();
    expect(covers(1.5)).toEqual([false]);
  });

  test("shares a flush in progress, and is idle from its end", async () => {
    const { flushAll, pass, writeBack } = writeBackOf();
    const flushes = [writeBack.flush(), writeBack.flush()];
    expect(writeBack.idleMs).toBe(0);
    await Promise.all(flushes);
    pass(7);
    expect([flushAll.mock.calls.length, writeBack.idleMs]).toEqual([1, 7]);
  });
});

describe("postponed checks", () => {
  const { checkedAtStartMax, postponedMsMax, restartCountsMs } = folderLimits;
  const hourMs = 3_600_000;

  function folderWith(files: number, historyDueMs = hourMs, scrubDueMs = hourMs) {
    const { clock, disk, index } = indexWith(files);
    /** Returns the delay of each of the three checks, or `"now"`. */
    const start = (): unknown[] => {
      const steps: unknown[] = [];
      const part = { postpone: (ms: number) => steps.push(ms), scrub: () => steps.push("now") };
      startChecks({ index, history: part, uncovered: part, verifier: part } as unknown as Parts);
      return steps;
    };
    const due = { history: { dueMs: historyDueMs }, verifier: { dueMs: scrubDueMs } };
    const stop = (): void =>
      postponeChecks({ ...due, clock, index, log: silentLog } as unknown as Parts);
    return { disk, index, start, stop };
  }
  const each = (ms: number): number[] => [ms, ms, ms];

  test.for<[string, Parameters<typeof folderWith>, unknown[]]>([
    ["a small folder", [checkedAtStartMax], ["now"]],
    ["a large folder", [checkedAtStartMax + 1], each(postponedMsMax)],
    ["a pruning that is nearly due", [70, restartCountsMs + 5], each(5)],
    ["a scrub that is nearly due", [70, hourMs, restartCountsMs + 5], each(5)],
    ["a scrub that is due within a restart's minute", [70, hourMs, restartCountsMs], ["now"]],
    ["an unfinished scrub", [70, hourMs, -Infinity], ["now"]],
  ])("the start after a stop, and the next after a crash, for %s", ([, folder, steps]) => {
    const { start, stop } = folderWith(...folder);
    stop();
    expect([start(), start()]).toEqual([steps, ["now"]]);
  });

  test("past versions make a folder large", () => {
    const { index, start, stop } = folderWith(checkedAtStartMax);
    index.remember("gone", file);
    stop();
    expect(start()).toEqual(each(postponedMsMax));
  });

  test("do not wait if the note cannot be removed, or the folder has joined again", () => {
    const { disk, index, start, stop } = folderWith(70);
    stop();
    disk.faults.full = true;
    expect(start()).toEqual(["now"]);
    expect(stop).not.toThrow();
    disk.faults.full = false;
    index.update({ isJoining: true });
    expect(start()).toEqual(["now"]);
  });
});
