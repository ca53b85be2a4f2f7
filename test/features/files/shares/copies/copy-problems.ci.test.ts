import { expect, test } from "vitest";
import {
  copyProblems,
  fetchProblems,
} from "../../../../../src/features/files/shares/copies/copy-problems.ts";
import { messagesOf } from "../../../../../src/features/framework/problem.ts";
import { done, member, options, patience, plant, quickClock, signal } from "../member-of-test.ts";
import { Network } from "../../../../../harness/shares/memory-network.ts";

test("copies are two by default, and too few are reported until another member has one", async () => {
  const network = new Network();
  const a = await member(network, "a");
  const problems = () => messagesOf(copyProblems(a.replicator.shortShares));
  const share = (seed: number) => done(a.files.add(plant(a.folder, seed), options, signal));
  const { root } = await share(1);
  const full = await member(network, "full", { concurrent: () => 0 });
  await expect.poll(problems, patience).toEqual(["too few copies of share-1 (1 of 2)"]);
  network.setStatus(full.peer, "offline"); // it would be asked first
  const b = await member(network, "b");
  await expect.poll(() => network.holders(root), patience).toEqual(["a", "b"]);
  await expect.poll(problems, patience).toEqual([]);
  network.setStatus(b.peer, "offline"); // it still has its copy
  await share(2);
  await expect.poll(problems, patience).toEqual(["too few copies of share-2 (1 of 2)"]);

  const late = await member(network, "c", { concurrent: () => 0 });
  for (const { peer } of [a, b, full]) network.setStatus(peer, "failed");
  await expect
    .poll(() => copyProblems(late.replicator.shortShares), patience)
    .toMatchObject([{ severity: "error", message: "no reachable copy of share-1, share-2" }]);
});

test("a copy that is on its way is no problem until it is overdue", async () => {
  const network = new Network();
  let now = 0;
  const a = await member(network, "a", { clock: { ...quickClock, wallMs: () => now } });
  await member(network, "b", { isReplicating: false });
  await done(a.files.add(plant(a.folder, 1), options, signal));
  await expect.poll(() => a.replicator.shortShares, patience).toHaveLength(1);
  const problems = () => copyProblems(a.replicator.shortShares);
  expect(problems()).toEqual([]);
  now += 60_000;
  await expect.poll(problems, patience).toMatchObject([{ severity: "warning" }]);
});

test("failed fetches show the age of the latest, from one minute on", () => {
  const messageAfter = (...agesMs: number[]) =>
    [...fetchProblems(agesMs.map((ageMs) => ({ name: "a", code: "TIMEOUT", ageMs })))][0]!.message;
  expect(messageAfter(59_000)).toBe("could not fetch a copy of a");
  expect(messageAfter(290_000, 130_000)).toMatch(/; last tried 2 min ago$/);
});
