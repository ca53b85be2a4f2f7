/** Which starts are followed by a walk of the shares. */
import { globSync, mkdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { BlockStore } from "../../../../../src/features/files/shares/blocks/block-store.ts";
import { BlockIndex } from "../../../../../src/features/files/shares/blocks/block-index.ts";
import { keyFromCid } from "../../../../../src/features/files/transfer/cid.ts";
import { CopyRepair } from "../../../../../src/features/files/shares/copies/copy-repair.ts";
import {
  takePackStopRecord,
  writePackStopRecord,
} from "../../../../../src/features/files/shares/copies/clean-stop.ts";
import { fileLimits } from "../../../../../src/features/files/shares/limits.ts";
import { openNode } from "../../../../../src/index.ts";
import { runPiped } from "../../../../../harness/cli-terminal.ts";
import { memoryStore } from "../../../../../harness/memory-store.ts";
import { silentLog } from "../../../../../harness/silent-log.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import { leaf } from "../../../../../harness/shares/fixture.ts";

const settings = {
  "network.listen": "/ip4/127.0.0.1/tcp/0",
  "network.mdns": false,
};

async function sealedNode() {
  const usual = { ...fileLimits };
  Object.assign(fileLimits, { replicatorIntervalMs: 20 });
  onTestFinished(() => {
    Object.assign(fileLimits, usual);
    vi.restoreAllMocks();
  });
  const tree = join(temporaryFolder(), "tree");
  const dataDir = join(temporaryFolder(), "node");
  mkdirSync(tree);
  writeFileSync(join(tree, "file"), "content".padEnd(200));
  const starts = vi.spyOn(CopyRepair.prototype, "start");
  const lookups = vi.spyOn(BlockStore.prototype, "lengthOnDisk");
  const run = async (meanwhile?: () => unknown): Promise<"skipped" | "whole" | "damaged"> => {
    lookups.mockClear();
    const node = await openNode({ dataDir, settings });
    onTestFinished(() => node.stop());
    const repair = starts.mock.contexts.at(-1) as CopyRepair;
    await expect.poll(() => repair.isSearchDue, { timeout: 20_000 }).toBe(false);
    const found = repair.damaged.length > 0 ? "damaged" : "whole";
    const outcome = lookups.mock.calls.length > 0 ? found : "skipped";
    await meanwhile?.();
    await node.stop();
    return outcome;
  };
  await run(() => runPiped(["share", "add", tree], dataDir));
  const pack = join(dataDir, globSync("**/*.pack", { cwd: dataDir })[0]!);
  return { pack, run };
}

test.each([
  ["a whole pack", { live: true, fileBytes: 100 }, true],
  ["a short pack of garbage", { live: false, fileBytes: 99 }, true],
  ["a short pack with a needed block", { live: true, fileBytes: 99 }, false],
  ["no packs", undefined, false],
])("a seal for %s holds or not", (_packs, pack, holds) => {
  const [store, blocks] = [memoryStore(), temporaryFolder()];
  const parts = { store, state: { storeId: "id" }, paths: { blocks }, log: silentLog };
  const deps = parts as unknown as Parameters<typeof takePackStopRecord>[0];
  if (pack !== undefined) {
    const index = new BlockIndex(store);
    const place = { pack: 1, at: 0, length: 1 };
    if (pack.live) index.commit([{ key: keyFromCid(leaf(1).cid), links: [], place, epoch: 0 }]);
    index.markIndexed(1, 100);
    writeFileSync(join(blocks, "00000001.pack"), new Uint8Array(pack.fileBytes));
  }
  expect(takePackStopRecord(deps)).toBeUndefined();
  const wholeAt = Date.now() - 60_000;
  writePackStopRecord(deps, wholeAt);
  expect(takePackStopRecord(deps)).toBe(holds ? wholeAt : undefined);
  parts.state.storeId = "repaired";
  expect(takePackStopRecord(deps)).toBeUndefined();
});

test("a start after a clean stop walks no share, until the last search is too old", async () => {
  const { run } = await sealedNode();
  const searchedBy = Date.now();
  expect([await run(), await run()]).toEqual(["skipped", "skipped"]);
  Object.assign(fileLimits, { stopRecordValidMs: Date.now() - searchedBy });
  expect(await run()).toBe("whole");
});

test("each start finds a pack that was overwritten while the node was stopped", async () => {
  const { pack, run } = await sealedNode();
  writeFileSync(pack, readFileSync(pack).fill(0));
  expect([await run(), await run()]).toEqual(["damaged", "damaged"]);
});

test("a start finds a pack that was truncated while the node ran", async () => {
  const { pack, run } = await sealedNode();
  await run(() => truncateSync(pack, 10));
  expect([await run(), await run()]).toEqual(["damaged", "damaged"]);
});

test("a start remembers the damage that a read found just before the stop", async () => {
  const { pack, run } = await sealedNode();
  const opens = vi.spyOn(BlockStore, "open");
  await run(async () => {
    writeFileSync(pack, readFileSync(pack).fill(0));
    const blocks = (await opens.mock.results[0]!.value) as BlockStore;
    await blocks.verify(new AbortController().signal).next();
  });
  expect(await run()).toBe("damaged");
});
