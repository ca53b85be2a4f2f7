import { expect, test, vi } from "vitest";
import { BlockWriter } from "../../../../src/features/files/shares/blocks/block-writer.ts";
import type { DirectoryCache } from "../../../../src/features/files/shares/http/directory-index.ts";
import { lookUp } from "../../../../src/features/files/shares/http/lookup.ts";
import { SizedCache } from "../../../../src/features/files/shares/sized-cache.ts";
import { buildFolder } from "../../../../src/features/files/shares/dag/unixfs.ts";
import { blocksOfTest } from "./blocks/block-store-of-test.ts";
import { leaf, MiB } from "../../../../harness/shares/fixture.ts";
import { done, member, options, plant } from "./member-of-test.ts";
import { Network } from "../../../../harness/shares/memory-network.ts";
import { readerOf, signal } from "./dag/unixfs-fixture.ts";

const file = leaf(1, 10);
const twin = leaf(2, 10);
/** With names this long, a thousand entries are sharded. */
const nameOf = (index: number): string => `${index}`.padEnd(250, "x");

async function directoryOf(count: number, cacheBytes = 4 * MiB) {
  const { blocks } = await blocksOfTest();
  blocks.session();
  await blocks.putMany([file, twin]);
  const names = Array.from({ length: count }, (_, index) => nameOf(index));
  const writer = new BlockWriter(blocks);
  const { cid: root } = await buildFolder(writer, [
    ...[...names, "e\u0301", "u\u0308"].map((name) => ({ name, cid: file.cid, tsize: 10 })),
    { name: "\u00fc", cid: twin.cid, tsize: 10 },
  ]);
  await writer.end();
  const read = vi.fn(readerOf(blocks));
  const directories: DirectoryCache = new SizedCache(cacheBytes);
  const tree = { dag: { root, read, fetch: async () => undefined }, directories };
  const find = async (name: string) => (await lookUp(tree, [name], signal))?.cid.toString();
  return { read, find };
}

test.each([
  ["plain", 100],
  ["sharded", 1_000],
])("a %s directory is read once, for present and missing names", async (_kind, count) => {
  const { read, find } = await directoryOf(count);
  const names = [nameOf(7), "\u00e9", "u\u0308", "\u00fc", "missing", "\u00f1"];
  const expected = [file, file, file, twin, undefined, undefined].map((it) => it?.cid.toString());
  for (let round = 0; round < 2; round++) {
    read.mockClear();
    for (const [index, name] of names.entries()) expect(await find(name)).toBe(expected[index]);
  }
  expect(read, "only the four files").toHaveBeenCalledTimes(4);
});

test("a missing name does not fetch all shards", async () => {
  const { read, find } = await directoryOf(1_000);
  expect(await find("favicon.ico")).toBeUndefined();
  expect(read.mock.calls.length).toBeLessThan(4);
});

test("a directory that does not fit the cache is still served", async () => {
  const { find } = await directoryOf(100, 1_000);
  expect(await find(nameOf(7))).toBe(file.cid.toString());
});

test("a share that was evicted is cached again, although its directory is in memory", async () => {
  const network = new Network();
  const ann = await member(network, "ann", { isReplicating: false });
  const { files, blocks } = await member(network, "bob", { isReplicating: false });
  const { name } = await done(ann.files.add(plant(ann.folder, 1), options, signal));
  const directories: DirectoryCache = new SizedCache(MiB);
  for (let round = 0; round < 2; round++) {
    const dag = await files.openPartly(name);
    const found = await lookUp({ dag, directories }, ["0"], signal);
    await blocks.collect(signal);
    expect(found && blocks.has(found.cid), `round ${round}`).toBe(true);
    blocks.release(dag.root, "cached");
    await blocks.collect(signal);
    expect(blocks.has(dag.root)).toBe(false);
  }
});
