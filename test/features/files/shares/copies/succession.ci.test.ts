/** When a holder gives up a version, in cases that `share-life.ts` does not tell apart. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseRootCid } from "../../../../../src/features/files/transfer/cid.ts";
import { freeSpaceOf } from "../../../../../src/features/files/shares/copies/free-space.ts";
import { createShareState } from "../../../../../src/features/files/shares/share-state.ts";
import { createFeatureContext } from "../../../../support/feature-context.ts";
import { blocksOfTest } from "../blocks/block-store-of-test.ts";
import { leaf, MiB } from "../../../../../harness/shares/fixture.ts";
import {
  done,
  member,
  options,
  patience,
  plant,
  quickClock,
  severalScans,
  signal,
} from "../member-of-test.ts";
import { Network } from "../../../../../harness/shares/memory-network.ts";

/** The laptop has shared 2 MiB, and the NAS has a replica. */
async function pair(quotaBytes = 64 * MiB) {
  const network = new Network();
  const settings = { quotaBytes, concurrent: 2, skippedMs: 0 };
  const clock = { ...quickClock, monotonicMs: () => quickClock.monotonicMs() + settings.skippedMs };
  const disk = await blocksOfTest({ quotaBytes: () => settings.quotaBytes, clock });
  const laptop = await member(network, "laptop");
  const nas = await member(network, "nas", { disk, clock, concurrent: () => settings.concurrent });
  const get = (): number => freeSpaceOf(nas.blocks.usage()).free;
  Object.defineProperty(network.members.get("nas"), "freeBytes", { get });
  const share = async (path: string, name = "photos"): Promise<string> =>
    (await done(laptop.files.add(path, { ...options, name, replace: true }, signal))).root;
  const onNas = (): string[] => [...nas.blocks.roots()].map(({ cid }) => cid.toString());
  const path = plant(laptop.folder, 1);
  const first = await share(path);
  await expect.poll(() => network.holders(first), patience).toContain("nas");
  const update = (seed: number): Promise<string> => share(plant(laptop.folder, seed));
  const scans = (): Promise<void> => severalScans(network, [nas]);
  return { network, settings, laptop, nas, path, first, share, update, onNas, scans };
}

test("a small change reaches a holder that has no room for two whole versions", async () => {
  const { path, share, onNas } = await pair(3 * MiB);
  writeFileSync(join(path, "new"), "one more");
  const second = await share(path);
  await expect.poll(onNas, patience).toEqual([second]);
});

test("an update that does not fit leaves the earlier version, and waits for more room", async () => {
  const { settings, nas, first, update, onNas, scans } = await pair(3.5 * MiB);
  const fetch = vi.spyOn(nas.fetcher, "fetch");
  const second = await update(20);
  await expect
    .poll(() => nas.replicator.failedFetches, patience)
    .toMatchObject([{ code: "FILES_QUOTA" }]);
  settings.skippedMs += 5_000;
  await scans();
  expect(onNas()).toEqual([first]);
  expect(fetch).toHaveBeenCalledOnce();
  await expect(
    done(nas.files.get("photos", join(nas.folder, "got"), signal)),
  ).rejects.toMatchObject({ hint: expect.stringContaining(first) });
  settings.quotaBytes = 8 * MiB;
  await expect.poll(onNas, patience).toEqual([second]);
});

test("a version that arrives after the next update takes the place of the one before", async () => {
  const { network, settings, nas, update, onNas } = await pair();
  const fetch = network.fetcherOf("nas").fetch.bind(undefined);
  vi.spyOn(nas.fetcher, "fetch").mockImplementationOnce(async (...request) => {
    await fetch(...request);
    settings.concurrent = 0;
    await update(30);
  });
  const second = await update(20);
  await expect.poll(onNas, patience).toEqual([second]);
  await expect
    .poll(async () => (await nas.files.status("photos"))[0]!.earlier, patience)
    .toMatchObject([{ root: second }]);
});

test("copies of the successor count only once their holders have shown them", async () => {
  const { network, settings, first, update, onNas, scans } = await pair();
  settings.concurrent = 0;
  const second = await update(20);
  const empty = await member(network, "empty", { isReplicating: false });
  await empty.shares.setHeld(second, true);
  await scans();
  expect(onNas()).toEqual([first]);
  const desktop = await member(network, "desktop");
  await done(desktop.files.pin(second, signal));
  await expect.poll(onNas, patience).toEqual([]);
});

test("removing one name keeps what another needs as its earlier version", async () => {
  const { settings, laptop, nas, path, first, share, update, onNas, scans } = await pair();
  settings.concurrent = 0;
  await share(path, "album");
  await update(20);
  await nas.files.remove("album", true, signal);
  await scans();
  expect(onNas()).toEqual([first]);
  await laptop.files.remove("photos", false, signal);
  await expect.poll(onNas, patience).toEqual([]);
});

test("a pin on which a share depends becomes a replica when it is removed", async () => {
  const { network, nas, first, onNas } = await pair();
  await done(nas.files.pin(first, signal));
  nas.blocks.release(parseRootCid(first), "kept");
  network.setStatus("laptop", "failed");
  await nas.files.unpin(first);
  expect(onNas()).toEqual([first]);
});

test("the rest of a damaged replica stays while it cannot be repaired", async () => {
  const { network, nas, first, scans } = await pair(3 * MiB);
  network.setStatus("laptop", "failed");
  nas.blocks.markIncomplete(parseRootCid(first));
  await scans();
  await done(nas.files.collect(signal));
  expect(nas.blocks.usage().liveBytes).toBeGreaterThan(2 * MiB);
});

test("a name counts as removed by its deletion, or once a peer lacks it too", async () => {
  const context = await createFeatureContext();
  onTestFinished(() => context.stop());
  const shares = createShareState(context);
  const root = leaf(1).cid.toString();
  await shares.put(
    "photos",
    { root, kind: "file", bytes: 1, copiesMin: 1, copiesMax: 1 },
    () => undefined,
  );
  await shares.remove("photos");
  expect([shares.isRemoved("photos"), shares.isRemoved("lost")]).toEqual([true, false]);
  const inSyncAgoMs = vi.spyOn(context.node.sync, "inSyncAgoMs").mockReturnValue(3_600_000);
  expect(shares.isRemoved("lost")).toBe(false);
  inSyncAgoMs.mockReturnValue(0);
  await expect.poll(() => shares.isRemoved("lost")).toBe(true);
});
