/** What users can still do with a share that has lost blocks. */
import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import { CopyRepair } from "../../../../src/features/files/shares/copies/copy-repair.ts";
import { Pins } from "../../../../src/features/files/shares/pins/pins.ts";
import { codedError } from "../../../support/coded-error.ts";
import { BadSectors } from "../../../../harness/shares/bad-sectors.ts";
import { idleGroup, v1, v2, v3, type Version } from "./copies/idle-group.ts";
import { dagNode, treeOf, unixfs } from "./dag/unixfs-fixture.ts";
import { damageBlock } from "../../../../harness/shares/damage.ts";
import { type Block, KiB, leaf } from "../../../../harness/shares/fixture.ts";
import { done, options, patience, plant, severalScans, signal } from "./member-of-test.ts";

const fanout = Uint8Array.of(0x30, 0x80, 0x02);
const shardOf = (links: Record<string, Block>): Block =>
  dagNode(
    Uint8Array.of(...unixfs(5), ...fanout),
    Object.entries(links).map(([name, { cid }]) => ({ name, cid })),
  );
const [one, two, three, half, rest] = [leaf(1), leaf(2), leaf(3), leaf(4), leaf(5)] as const;
const film = dagNode(unixfs(2, [KiB, KiB]), [half, rest]);
const directory = dagNode(unixfs(1), [{ name: "one", cid: one.cid }]);
const shard = shardOf({ "00two": two });
const top = shardOf({ "00": shard, "01film": film, "02dir": directory, "03三": three });
const tree: Version = {
  cid: top.cid,
  root: top.cid.toString(),
  blocks: [one, two, three, half, rest, film, directory, shard, top],
};

describe("a get", () => {
  async function alone(...lost: Block[]) {
    const group = idleGroup();
    const ann = await group.join("ann");
    await ann.hold(tree, "shared");
    group.share("photos", [tree]);
    for (const { cid } of lost) damageBlock(ann, cid);
    const path = join(ann.folder, "out");
    const get = (how: Parameters<typeof ann.files.get>[3] = {}) =>
      done(ann.files.get("photos", path, signal, how));
    return { ann, get, path };
  }

  test.each([
    ["三", three, "dir dir/one film two"],
    ["film", rest, "dir dir/one two 三"],
    ["film", film, "dir dir/one two 三"],
    ["dir", directory, "film two 三"],
    [".", shard, "dir dir/one film 三"],
  ])("names %s if it is damaged, and writes the rest on request", async (name, lost, written) => {
    const { ann, get, path } = await alone(lost);
    const before = readdirSync(ann.folder);
    const { message, hint } = await codedError(get, "UNREACHABLE");
    expect(`${message}; ${hint}`).toMatch(new RegExp(`^cannot get "${name}": .*--partial`));
    expect(readdirSync(ann.folder)).toEqual(before);
    expect(await get({ partial: true })).toMatchObject({ missing: [name] });
    expect(Object.keys(treeOf(path)).toSorted().join(" ")).toBe(written);
  });

  test("asks the members once for all damaged files, and leaves no download behind", async () => {
    const { ann, get } = await alone(one, two, three);
    ann.blocks.markIncomplete(tree.cid);
    const fetch = vi.spyOn(ann.fetcher, "fetch");
    expect((await get({ partial: true })).missing).toEqual(["dir/one", "two", "三"]);
    expect([fetch.mock.calls.length, ann.reasonsOf(tree)]).toEqual([1, "shared"]);
  });

  test("asks again after a holder has sent a wrong block", async () => {
    const { ann, get } = await alone(three);
    await done(ann.files.verify(signal));
    vi.spyOn(ann.fetcher, "fetch")
      .mockRejectedValueOnce(new CoterieError("CORRUPT", "it sent a wrong block"))
      .mockImplementation(() => ann.blocks.putMany([three]));
    expect(await get({ partial: true })).not.toHaveProperty("missing");
  });

  test("leaves nothing out for another error", async () => {
    const { ann, get, path } = await alone(three);
    vi.spyOn(ann.fetcher, "fetch").mockRejectedValue(new CoterieError("FILES_QUOTA", "full"));
    await codedError(() => get({ partial: true }), "FILES_QUOTA");
    expect(existsSync(path)).toBe(false);
  });

  test("that may be partial replaces nothing, and is whole if it can be", async () => {
    const { get, path } = await alone();
    await codedError(() => get({ partial: true, replace: true }), "BAD_REQUEST");
    expect(await get({ partial: true })).toEqual({ root: tree.root, path });
    rmSync(path, { recursive: true });
    expect(await get()).toEqual({ root: tree.root, path });
  });
});

test("an add names the file that it cannot read", async () => {
  const ann = await idleGroup().join("ann");
  const source = plant(ann.folder, 1);
  const path = join(source, "3");
  using badSectors = new BadSectors();
  badSectors.add({ path, from: 0, to: statSync(path).size });
  const error = await codedError(() => done(ann.files.add(source, options, signal)), "BAD_FILE");
  expect(error.message).toContain(path);
});

test("a copy that cannot be verified does not hide the damage of another", async () => {
  const ann = await idleGroup().join("ann");
  for (const version of [v1, v2]) await ann.hold(version, "shared");
  const get = ann.blocks.get.bind(ann.blocks);
  vi.spyOn(ann.blocks, "get")
    .mockRejectedValueOnce(new CoterieError("BAD_DAG", "too deep"))
    .mockImplementation(get);
  damageBlock(ann, v1.blocks[0]!.cid);
  expect((await done(ann.files.verify(signal))).incomplete).toHaveLength(2);
});

test("a damaged replica is named and not reported, until its repair", async () => {
  const { join: joinAs, network, share } = idleGroup();
  const [ann, nas] = [await joinAs("ann"), await joinAs("nas")];
  await ann.hold(v1, "shared");
  await nas.hold(v1, "kept");
  nas.held.add(v1.root, "photos");
  share("photos", [v1]);
  network.setStatus("ann", "offline");
  const repair = new CopyRepair({ ...nas, concurrent: () => 1 });
  onTestFinished(() => repair.stop());
  repair.start();
  damageBlock(nas, v1.blocks[1]!.cid);
  await nas.blocks.get(v1.blocks[1]!.cid);
  const state = () => [repair.damaged, nas.shares.holders(v1.root), nas.blocks.root(v1.cid)];
  await expect
    .poll(state, patience)
    .toMatchObject([[{ name: "photos", repair: "failed" }], ["ann"], { complete: false }]);
  expect(nas.data.dataSets()).toHaveLength(1);
  expect((await done(nas.files.verify(signal))).incomplete).toEqual([v1.root]);
  network.setStatus("ann", "alive");
  await expect.poll(state, patience).toMatchObject([[], ["ann", "nas"], { complete: true }]);
});

test.each(["a pin without a share", "a copy that was released meanwhile"])(
  "the repair of %s reports no copy",
  async (what) => {
    const { join: joinAs, share } = idleGroup();
    const nas = await joinAs("nas");
    await nas.blocks.retain(v1.cid, "pinned");
    if (what !== "a pin without a share") share("photos", [v1]);
    const session = nas.blocks.session();
    vi.spyOn(nas.fetcher, "fetch").mockImplementation(async () => {
      await nas.blocks.putMany(v1.blocks);
      if (what !== "a pin without a share") nas.blocks.release(v1.cid, "pinned");
    });
    const repair = new CopyRepair({ ...nas, concurrent: () => 1 });
    repair.add(v1.cid);
    await vi.waitUntil(() => !repair.has(v1.root), patience);
    await repair.stop();
    session[Symbol.dispose]();
    expect(nas.shares.holders(v1.root)).toEqual([]);
  },
);

test("a partial copy stays between the attempts to complete it", async () => {
  const { join: joinAs, network, share } = idleGroup();
  const [ann, nas] = [await joinAs("ann"), await joinAs("nas")];
  await ann.hold(v1, "shared");
  share("photos", [v1]);
  damageBlock(ann, v1.blocks[1]!.cid);
  nas.replicator.start();
  await vi.waitUntil(() => nas.replicator.failedFetches.length > 0, patience);
  await severalScans(network, [nas], 2);
  expect(nas.reasonsOf(v1)).toBe("kept");
});

test("a partial copy that does not fit is released, even if no member has a complete one", async () => {
  const { join: joinAs, network, share } = idleGroup();
  const nas = await joinAs("nas");
  share("photos", [v1]);
  const fetch = vi.spyOn(nas.fetcher, "fetch").mockImplementation(async () => {
    network.members.get("nas")!.freeBytes = 0;
    network.changed(v1.root);
    throw new CoterieError("FILES_QUOTA", "full");
  });
  nas.replicator.start();
  await vi.waitUntil(() => fetch.mock.calls.length > 0 && nas.reasonsOf(v1) === "", patience);
});

test("a partial copy stays, and is announced, while no member has a complete one", async () => {
  const { join: joinAs, network, share } = idleGroup();
  const [ann, nas] = [await joinAs("ann"), await joinAs("nas")];
  await ann.hold(v1, "shared");
  network.setStatus("ann", "failed");
  await nas.blocks.retain(v1.cid, "kept");
  share("photos", [v1]);
  network.members.get("nas")!.freeBytes = 0;
  const provide = vi.spyOn(nas.providers, "provide");
  nas.replicator.start();
  await severalScans(network, [nas], 2);
  expect([nas.reasonsOf(v1), provide.mock.calls[0]?.[2]]).toEqual(["kept", "closest"]);
  network.setStatus("ann", "alive");
  network.changed(v1.root);
  await expect.poll(() => nas.reasonsOf(v1), patience).toBe("");
});

test.each([
  ["a rebuilt index", { usedAt: 0 }, ["shared", "kept", "pinned,kept"]],
  ["an earlier release", { usedAt: 1 }, ["pinned", "pinned", "pinned"]],
  [
    "a rebuilt index, beside an unreadable file of pins",
    { usedAt: 0, isFaulty: true },
    ["pinned,shared", "pinned,kept", "pinned,kept"],
  ],
])("the pins of %s become copies again only if they are no pins", async (_of, given, reasons) => {
  const { join: joinAs, settings, share } = idleGroup();
  const ann = await joinAs("ann");
  settings.wallMs = given.usedAt;
  for (const version of [v1, v2, v3]) {
    await ann.hold(version, "pinned");
    ann.held.add(version.root, version.root.slice(-8));
  }
  await ann.hold(tree, "cached");
  share("photos", [v1]);
  const pins = new Pins(ann, {
    saved: [{ name: null, root: v3.root, follows: false }],
    save: async () => undefined,
    ...("isFaulty" in given && { fault: new CoterieError("BAD_DATA_DIR", "damaged") }),
  });
  await pins.adopt(() => new Map());
  expect([v1, v2, v3].map(ann.reasonsOf)).toEqual(reasons);
  expect(pins.list()).toHaveLength(reasons.filter((each) => each.includes("pinned")).length);
});
