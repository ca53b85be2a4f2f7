import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { CoterieError } from "../../../../../src/core/errors.ts";
import {
  damageProblems,
  fetchProblems,
} from "../../../../../src/features/files/shares/copies/copy-problems.ts";
import { CopyRepair } from "../../../../../src/features/files/shares/copies/copy-repair.ts";
import { ShareCatalog } from "../../../../../src/features/files/shares/share-catalog.ts";
import { done, member, options, plant, quickClock, signal } from "../member-of-test.ts";
import { Network } from "../../../../../harness/shares/memory-network.ts";

const soon = { timeout: 50_000 };
/** Backoffs run on the monotonic clock, which `quickClock` leaves at its real speed. */
const clock = { ...quickClock, monotonicMs: () => 100 * quickClock.monotonicMs() };

async function pair() {
  const network = new Network();
  const a = await member(network, "a", { isReplicating: false });
  const b = await member(network, "b", { isReplicating: false, clock });
  const { root } = await done(a.files.add(plant(a.folder, 1), options, signal));
  return { a, b, root };
}

test("one damaged block gets its whole pack repaired, and is an error while that fails", async () => {
  const { b, root } = await pair();
  await done(b.files.pin(root, signal));
  const repair = new CopyRepair({ ...b, catalog: new ShareCatalog(b), concurrent: () => 1 });
  onTestFinished(() => repair.stop());
  for (const pack of globSync("**/*.pack", { cwd: b.folder }))
    writeFileSync(join(b.folder, pack), readFileSync(join(b.folder, pack)).fill(0));
  await b.blocks.verify(signal).next();
  const fetch = vi.spyOn(b.fetcher, "fetch").mockRejectedValue(new Error("nobody is online"));
  repair.start();
  const problems = () => [...damageProblems(repair.damaged)];
  await expect.poll(problems, soon).toMatchObject([{ code: "SHARE_DAMAGED", severity: "error" }]);
  fetch.mockRestore();
  await expect.poll(problems, soon).toEqual([]);
  expect(await done(b.files.verify(signal))).toMatchObject({ damaged: [], incomplete: [] });
});

test.each([
  ["STORE_FULL", "SHARE_UNWRITABLE", "error"],
  ["FILES_QUOTA", "FILES_QUOTA", "warning"],
  ["UNREACHABLE", "SHARE_FETCH_FAILED", "warning"],
] as const)(
  "a fetch that fails with %s is reported until it works",
  async (cause, code, severity) => {
    const { b, root } = await pair();
    const fetch = vi.spyOn(b.fetcher, "fetch").mockRejectedValue(new CoterieError(cause, "no"));
    b.replicator.start();
    const problems = () => [...fetchProblems(b.replicator.failedFetches)];
    await expect.poll(problems, soon).toMatchObject([{ code, severity }]);
    fetch.mockRestore();
    b.replicator.hurry(root);
    await expect.poll(problems, soon).toEqual([]);
  },
);
