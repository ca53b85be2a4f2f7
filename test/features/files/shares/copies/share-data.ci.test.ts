import { globSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { type Lack, nothing } from "../../../../../src/durability/amount.ts";
import { parseRootCid } from "../../../../../src/features/files/transfer/cid.ts";
import { MiB } from "../../../../../harness/shares/fixture.ts";
import {
  all,
  done,
  member,
  options,
  patience,
  plant,
  quickClock,
  signal,
} from "../member-of-test.ts";
import { Network } from "../../../../../harness/shares/memory-network.ts";

async function audited(...given: Parameters<typeof member>) {
  const parts = await member(...given);
  const { data } = parts;
  return { ...parts, questions: data.answerer, sets: () => data.dataSets() };
}

const idle = { isReplicating: false };

/** `a` has a share, and `lack` audits `b`. */
async function pair(ofB: Parameters<typeof member>[2] = {}, copies = 2) {
  const network = new Network();
  const [a, b] = [await audited(network, "a", idle), await audited(network, "b", ofB)];
  const range = { copiesMin: copies, copiesMax: copies };
  const share = await done(a.files.add(plant(a.folder, 1), { ...options, copies: range }, signal));
  const data = a.sets()[0]!;
  const snapshot = await data.snapshot({ scan: false, signal });
  const lack = (): Promise<Lack> =>
    snapshot.audit((_id, question) => b.questions.answer("a", question, signal), "b");
  const cache = () => all(b.files.exportCar(share.root, signal));
  return { network, a, b, share, cid: parseRootCid(share.root), data, snapshot, lack, cache };
}

test("what a member lacks falls during its fetch, and it confirms only at the end", async () => {
  const { network, b, data, share, lack } = await pair(idle);
  expect([...data.holders()]).toEqual([["b", "expected"]]);
  const seen = [await lack()];
  expect(seen).toMatchObject([{ bytes: share.bytes, reason: undefined }]);
  network.onTransferred = async () => void seen.push(await lack());
  b.replicator.start();
  await expect.poll(lack, patience).toEqual(nothing);
  expect(seen.every(({ items }) => items === 1)).toBe(true);
  expect(seen.slice(1).every(({ bytes }, at) => bytes < seen[at]!.bytes)).toBe(true);
  expect([...data.holders()]).toEqual([["b", "reported"]]);
});

test("cached and surplus copies do not count, and a pinned one does", async () => {
  const { b, cid, share, snapshot, lack, cache } = await pair(idle, 1);
  expect(snapshot.withheld?.().reason).toContain("--copies");
  await cache();
  expect(b.sets()).toEqual([]);
  expect(await lack()).toMatchObject({ items: 1 });
  await b.blocks.retain(cid, "kept");
  expect(await lack()).toMatchObject({ items: 1, declined: 1 });
  await done(b.files.pin(share.root, signal));
  expect(await lack()).toEqual(nothing);
  expect(snapshot.withheld?.()).toEqual(nothing);
});

test("a copy that a job uses counts once it is kept as a replica", async () => {
  const { b, share, lack } = await pair(idle);
  await b.content.keep({ cid: share.root, bytes: share.bytes }, [], signal);
  await b.shares.setHeld(share.root, true);
  expect(await lack()).toMatchObject({ items: 1 });
  b.replicator.start();
  await expect.poll(lack, patience).toEqual(nothing);
});

test("a member that cannot flush confirms nothing", async () => {
  const { b, lack } = await pair();
  await expect.poll(lack, patience).toEqual(nothing);
  vi.spyOn(b.store, "flushed").mockRejectedValueOnce(new Error("EIO"));
  await expect(lack()).rejects.toThrow("EIO");
});

test("a confirmed copy stops counting when a block is found damaged", async () => {
  const { b, lack } = await pair();
  await expect.poll(lack, patience).toEqual(nothing);
  for (const pack of globSync("**/*.pack", { cwd: b.folder }))
    truncateSync(join(b.folder, pack), MiB);
  await all(b.blocks.verify(signal));
  expect((await lack()).reason).toContain("share verify");
  await done(b.files.verify(signal));
  await expect.poll(lack, patience).toEqual(nothing);
});

test.each([
  ["metered", { concurrent: () => 0 }],
  ["files.quota", { quotaBytes: MiB }],
])("a member says why it does not fetch: %s", async (reason, ofB) => {
  const { lack } = await pair(ofB);
  await expect.poll(async () => (await lack()).reason, patience).toContain(reason);
});

test("a waiting user shortens the back-off of a failed fetch", async () => {
  let nowMs = 0;
  const { network, b, data, lack } = await pair({
    ...idle,
    clock: { ...quickClock, monotonicMs: () => nowMs },
  });
  let failures = 0;
  network.onTransferred = async () => {
    if (failures < 2) throw new Error(`failure ${++failures}`);
  };
  b.replicator.start();
  for (const count of [1, 2]) {
    await vi.waitUntil(async () => failures === count && (await lack()).reason, patience);
    nowMs += 5_000;
  }
  data.hurry?.("b");
  await expect.poll(lack, patience).toEqual(nothing);
});

test("concurrent versions are all listed, and replaced ones only if pinned", async () => {
  const { network, a, share, snapshot, lack } = await pair(idle);
  const names = () => a.sets().map(({ name }) => name);
  const next = {
    ...(await done(a.files.add(plant(a.folder, 20), options, signal))),
    name: share.name,
  };
  await a.shares.remove("share-20");
  network.both(share.name, [share, next]);
  network.changed(share.name);
  expect(names()).toEqual([share.name, share.name]);
  await a.shares.put(share.name, next, () => undefined);
  expect(a.sets().map(({ id }) => id)).toEqual([`share/${next.root}`]);
  await done(a.files.pin(share.root, signal));
  expect(names()).toEqual([share.root, share.name]);
  expect(await lack()).toMatchObject({ items: 1, declined: 1 });
  expect(snapshot.withheld?.().reason).toContain("only pinned");
});

test("hurrying one member does not hurry another", async () => {
  const { b, data, lack } = await pair(idle);
  const hurry = vi.spyOn(b.replicator, "hurry");
  data.hurry?.("c");
  await lack();
  expect(hurry).not.toHaveBeenCalled();
  data.hurry?.("b");
  await lack();
  expect(hurry).toHaveBeenCalledOnce();
});
