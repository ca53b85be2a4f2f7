/** Writes through a mapping that change no times, in virtual time. */
import { describe, expect, test, vi } from "vitest";
import { chunkBytes, type Machine } from "../../../../sim/folders/machine.ts";
import type { Platform } from "../../../../sim/folders/sim-files.ts";
import { remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { group } from "./sim-of-test.ts";

const hourMs = 3_700_000;

/** A program of ann's has mapped `x` and written A to it, which bob has had for some minutes. */
async function mapped(platform: Platform, bytes = 1) {
  const text = (first: string): string => first.padEnd(bytes, ".");
  const all = await group({ x: text("0") }, { platform, audits: true }, { audits: true });
  const { ann, bob, world } = all;
  const inode = ann.files.find("x")!;
  const write = (first: string): void => ann.files.writeMapped(inode, text(first));
  const sync = async (machine: Machine): Promise<string> => {
    let isOver = false;
    const work = machine.sync().finally(() => (isOver = true));
    await world.time.runUntil(world.time.nowMs + 100_000, () => isOver);
    return (await work).outcome;
  };
  const letters = (machine: Machine): string =>
    Object.values(treeOf(machine)).toSorted().join("").replaceAll(".", "");
  save(ann, "x", text("A"));
  write("A");
  await world.run(120_000);
  expect(letters(bob)).toBe("A");
  return { ...all, letters, sync, text, write };
}

describe.each<[Platform, number]>([
  ["linux", 1],
  ["windows", 1],
  ["windows", 40 * chunkBytes],
])("on %s, a hidden edit of a file of %i bytes", (platform, bytes) => {
  test("has arrived when sync succeeds on either side, even hours later", async () => {
    const { ann, bob, letters, sync, world, write } = await mapped(platform, bytes);
    write("B");
    expect([await sync(ann), letters(bob)]).toEqual(["synced", "B"]);
    await world.run(2 * hourMs);
    write("C");
    expect([await sync(bob), letters(bob)]).toEqual(["synced", "C"]);
  });

  test("arrives by itself within the hour, and the next one within a minute", async () => {
    const { bob, letters, world, write } = await mapped(platform, bytes);
    write("B");
    await world.time.runUntil(world.time.nowMs + hourMs, () => letters(bob) === "B");
    expect(letters(bob)).toBe("B");
    write("C");
    await world.run(65_000);
    expect(letters(bob)).toBe("C");
  });

  test("is found after a restart", async () => {
    const { ann, bob, letters, settle, world, write } = await mapped(platform, bytes);
    ann.crash("kill");
    write("B");
    world.start(ann);
    await settle();
    expect(letters(bob)).toBe("B");
  });

  test("conflicts with another member's edit", async () => {
    const { ann, bob, letters, world, write } = await mapped(platform, bytes);
    write("B");
    save(bob, "x", "C");
    await world.run(8_000);
    expect([letters(ann), letters(bob)]).toEqual(["BC", "BC"]);
  });

  test("beats another member's deletion", async () => {
    const { bob, settle, text, trees, write } = await mapped(platform, bytes);
    write("B");
    remove(bob, "x");
    await settle();
    expect(trees()).toEqual([{ x: text("B") }, { x: text("B") }]);
  });

  test("becomes a conflict copy if the file was replaced before", async () => {
    const { bob, letters, settle, world, write } = await mapped(platform, bytes);
    save(bob, "x", "C");
    await settle();
    write("B");
    await world.run(60_000);
    expect(letters(bob)).toBe("BC");
  });
});

test.each([
  ["on the same day", hourMs],
  ["before it would be pruned", folderLimits.historyMs + hourMs],
])("an edit of a replaced file whose row is lost returns %s", async (_when, afterMs) => {
  const { ann, bob, letters, settle, world, write } = await mapped("linux");
  save(bob, "x", "C");
  await settle();
  const { index } = ann.running!;
  for (const [path, past] of Array.from(index.allHistory())) index.forgetPast(path, past);
  ann.crash("kill");
  bob.crash("kill");
  write("B");
  await world.run(afterMs);
  world.start(ann);
  world.start(bob);
  await settle();
  expect(letters(bob)).toBe("BC");
});

test("sync does not rely on a reading that began before it", async () => {
  const { ann, bob, letters, sync, text, world, write } = await mapped("linux", 900 * chunkBytes);
  let hasBegun = false;
  ann.beforeCall = (call, [path]) => void (hasBegun ||= call === "read" && path === "x");
  save(ann, "x", text("B"));
  write("B");
  await world.time.runUntil(world.time.nowMs + 5_000, () => hasBegun);
  write("C");
  expect([await sync(ann), letters(bob)]).toEqual(["synced", "C"]);
});

test("a save is not flushed, and a settled file is not read again", async () => {
  const { ann, bob, sync, world } = await mapped("linux");
  const calls = new Set<string>();
  ann.beforeCall = (call, [path]) => void (path === "x" && calls.add(call));
  await world.run(hourMs);
  expect(calls).toContain("flush");
  calls.clear();
  await world.run(hourMs);
  await sync(ann);
  expect([...calls]).toEqual(["stat"]);
  save(ann, "x", "B");
  await world.time.runUntil(world.time.nowMs + 5_000, () => treeOf(bob).x === "B");
  expect([...calls]).toEqual(["stat", "read"]);
});

/** Makes the folder count as too large to be read again as a whole. */
function enlarge({ running }: Machine): void {
  const totals = { ...running!.index.totals, bytes: 2 ** 40 };
  vi.spyOn(running!.index, "totals", "get").mockReturnValue(totals);
}

test("a new file in a large folder is read ever more rarely, and not after its second day", async () => {
  const { ann, world } = await mapped("windows");
  enlarge(ann);
  const hours: number[] = [];
  ann.beforeCall = (call, [path]) => {
    if (call === "read" && path === "x") hours.push(Math.round(world.time.nowMs / 3_600_000));
  };
  await world.run(70 * hourMs);
  expect(hours).toEqual([1, 2, 3, 5, 9, 17, 33]);
});

test("a hidden edit between rare readings is found by the next, by a scan and by sync", async () => {
  const { ann, bob, letters, settle, sync, world, write } = await mapped("windows");
  enlarge(ann);
  const editLater = async (letter: string): Promise<void> => {
    await world.run(5 * hourMs);
    write(letter);
  };
  await editLater("B");
  await world.time.runUntil(world.time.nowMs + 5 * hourMs, () => letters(bob) === "B");
  expect(letters(bob)).toBe("B");
  await editLater("C");
  ann.running!.engine.scrub();
  await settle();
  expect(letters(bob)).toBe("C");
  await editLater("D");
  expect([await sync(ann), letters(bob)]).toEqual(["synced", "D"]);
});

test.each<[Platform, string | undefined]>([
  ["linux", undefined],
  ["windows", "writes through memory mappings (touch such files)"],
])("on %s, sync of a folder too large to read again leaves out: %s", async (platform, text) => {
  const { ann, settle } = await mapped(platform);
  enlarge(ann);
  const [progress] = await Promise.all([ann.sync(), settle()]);
  expect(progress).toMatchObject({ outcome: "synced", dataSets: [{ uncovered: text }] });
});
