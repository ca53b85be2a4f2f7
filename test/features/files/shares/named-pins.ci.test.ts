import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { parseRootCid } from "../../../../src/features/files/transfer/cid.ts";
import { openPinFile, pinFileName } from "../../../../src/features/files/shares/pins/pin-file.ts";
import { pinFileProblems } from "../../../../src/features/files/shares/pins/pin-problems.ts";
import { Pins } from "../../../../src/features/files/shares/pins/pins.ts";
import { MiB } from "../../../../harness/shares/fixture.ts";
import { done, member, options, plant, signal } from "./member-of-test.ts";
import { Network } from "../../../../harness/shares/memory-network.ts";

async function pair(quotaBytes = 64 * MiB) {
  const network = new Network();
  const desk = await member(network, "desk");
  const nas = await member(network, "nas", { quotaBytes });
  network.members.get("nas")!.freeBytes = 0;
  const copies = { copiesMin: 1, copiesMax: 1 };
  const share = (path: string, name = "taxes") =>
    done(desk.files.add(path, { ...options, name, copies, replace: true }, signal));
  const update = (seed: number, name?: string) => share(plant(desk.folder, seed), name);
  const pinned = (): string[] =>
    [...nas.blocks.roots()]
      .filter(({ reasons }) => reasons.includes("pinned"))
      .map(({ cid }) => cid.toString());
  const path = plant(desk.folder, 1);
  return { network, desk, nas, path, share, update, pinned, first: await share(path) };
}

test("a followed pin takes an update that fits, and keeps its version if one does not", async () => {
  const { nas, path, share, update, pinned } = await pair(3 * MiB);
  await done(nas.files.follow("taxes", signal));
  writeFileSync(join(path, "new"), "one more");
  const { root } = await share(path);
  await nas.pinFetcher.round(signal);
  expect(pinned()).toEqual([root]);
  await update(20);
  await nas.pinFetcher.round(signal);
  expect(pinned()).toEqual([root]);
  expect(nas.pinFetcher.stalled).toMatchObject([{ error: { code: "FILES_QUOTA" } }]);
});

test("a followed pin keeps concurrent versions, outlasts its share, and resumes", async () => {
  const { network, desk, nas, first, update, pinned } = await pair();
  await done(nas.files.follow("taxes", signal));
  network.both("taxes", [first, { ...(await update(20, "other")), name: "taxes" }]);
  await nas.pinFetcher.round(signal);
  await desk.files.remove("taxes", false, signal);
  await nas.pinFetcher.round(signal);
  expect(pinned()).toHaveLength(2);
  const { root } = await update(30);
  await nas.pinFetcher.round(signal);
  expect(pinned()).toEqual([root]);
});

test("a pin that is removed during its update stays removed", async () => {
  const { network, nas, update, pinned } = await pair();
  await done(nas.files.follow("taxes", signal));
  await update(20);
  vi.spyOn(network, "onTransferred").mockImplementationOnce(() => nas.files.unpin("taxes"));
  await nas.pinFetcher.round(signal);
  expect([pinned(), nas.files.pins()]).toEqual([[], []]);
});

test("following leaves a pin by CID alone", async () => {
  const { nas, first, update, pinned } = await pair();
  await expect(done(nas.files.follow(first.root, signal))).rejects.toThrow("never changes");
  await done(nas.files.pin(first.root, signal));
  await done(nas.files.follow("taxes", signal));
  await update(20);
  await nas.pinFetcher.round(signal);
  await nas.files.unpin("taxes");
  expect(pinned()).toEqual([first.root]);
});

test("a name unpins its current version first, and the others even after its removal", async () => {
  const { desk, nas, first, update, pinned } = await pair();
  await done(nas.files.pin("taxes", signal));
  await update(20);
  await done(nas.files.pin("taxes", signal));
  await nas.files.unpin("taxes");
  expect(pinned()).toEqual([first.root]);
  await desk.files.remove("taxes", false, signal);
  await nas.files.unpin("taxes");
  expect(pinned()).toEqual([]);
});

test.each(["kept", "cached"] as const)(
  "gc right after unpin frees what was also %s",
  async (reason) => {
    const { desk, nas, first } = await pair();
    await done(nas.files.pin("taxes", signal));
    await nas.blocks.retain(parseRootCid(first.root), reason);
    await desk.files.remove("taxes", false, signal);
    await nas.files.unpin("taxes");
    expect((await done(nas.files.collect(signal))).freedBytes).toBeGreaterThan(2 * MiB);
  },
);

test("an invalid pin file is reported and left alone, and its pins stay", async () => {
  const { nas, first } = await pair();
  await done(nas.files.follow("taxes", signal));
  const path = join(nas.folder, pinFileName);
  writeFileSync(path, "{");
  const file = await openPinFile(path);
  const pins = new Pins(nas, file);
  await pins.adopt(() => new Map());
  expect(pins.list()).toMatchObject([{ root: first.root, isHere: true, follows: false }]);
  expect([...pinFileProblems(pins.fault)]).toMatchObject([
    { fix: expect.stringContaining("repair") },
  ]);
  await expect(pins.reopen(await openPinFile(path))).rejects.toThrow("cannot be used");
  expect(readFileSync(path, "utf8")).toBe("{");

  rmSync(path);
  await pins.reopen(await openPinFile(path));
  expect(pins.fault).toBeUndefined();
  expect((await openPinFile(path)).saved).toMatchObject([{ root: first.root }]);
});
