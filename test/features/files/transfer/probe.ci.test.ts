import type { CID } from "multiformats/cid";
import { expect, test } from "vitest";
import { transferLimits } from "../../../../src/features/files/transfer/limits.ts";
import { probePeer, randomPaths } from "../../../../src/features/files/transfer/transfer.ts";
import { systemRandom } from "../../../../src/host/system.ts";
import { group, serve } from "./fixture.ts";
import { MemoryBlocks } from "./memory-blocks.ts";

async function holderOfTest(name: string, blocks: MemoryBlocks) {
  const { fetcher, here, others } = await group(name, 1);
  serve(others[0]!, blocks);
  return async (root: CID) => {
    here.blocks.clear();
    const options = {
      sources: [others[0]!.self],
      links: randomPaths(root, systemRandom),
      signal: AbortSignal.timeout(10_000),
    };
    const result = await probePeer(fetcher, root, options);
    return { ...result, cids: [...here.blocks.keys()] };
  };
}

test("a probe requests a few random blocks, which differ each time", async () => {
  const blocks = new MemoryBlocks();
  const root = blocks.file(1_000, 2_000);
  const probe = await holderOfTest("probe", blocks);
  const requested = new Set<string>();
  for (let probes = 0; probes < 10; probes++) {
    const { copy, cids } = await probe(root);
    expect(copy).toBe("present");
    expect(cids.length).toBeLessThanOrEqual(1 + 2 * transferLimits.probePaths);
    for (const cid of cids) requested.add(cid);
  }
  expect(requested.size).toBeGreaterThan(20);
});

test("a probe finds out that a member has only the root, or a part of the file", async () => {
  const whole = new MemoryBlocks();
  const root = whole.file(100, 2_000);
  const part = new MemoryBlocks();
  part.blocks.set(root.toString(), whole.blocks.get(root.toString())!);
  const probe = await holderOfTest("part", part);
  expect(await probe(root)).toMatchObject({ copy: "missing", detail: "does not have it" });
  for (const [cid, bytes] of [...whole.blocks].slice(50)) part.blocks.set(cid, bytes);
  const results = new Set<string>();
  for (let probes = 0; probes < 20; probes++) results.add((await probe(root)).copy);
  expect(results).toContain("missing");
});

test("a probe of a very deep DAG ends early", async () => {
  const blocks = new MemoryBlocks();
  let root = blocks.file(1, 100);
  for (let depth = 0; depth < 10 * transferLimits.probeNodesMax; depth++)
    root = blocks.node([root]);
  const { copy, cids } = await (await holderOfTest("deep", blocks))(root);
  expect([copy, cids.length]).toEqual(["present", transferLimits.probeNodesMax + 1]);
});
