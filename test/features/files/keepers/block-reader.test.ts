import { expect, test } from "vitest";
import { encodeUtf8 } from "../../../../src/core/codec.ts";
import { sealBlock } from "../../../../src/features/files/keepers/format/blocks.ts";
import { idOf } from "../../../../src/features/files/keepers/format/commit.ts";
import { BlockReader } from "../../../../src/features/files/keepers/holder/block-reader.ts";
import type { Parts } from "../../../../src/features/files/keepers/holder/parts.ts";
import { seededRandom } from "../../../../harness/seeded-random.ts";

test("other work gets its turn while a pack of many tiny files is looked up and opened", async () => {
  const random = seededRandom(1);
  const files = Array.from({ length: 1_000 }, (_, at) => encodeUtf8(`file ${1_000 + at}`));
  const blocks = files.map((bytes) => ({ hash: idOf(bytes), ...sealBlock(random, bytes) }));
  const pack = Buffer.concat(blocks.map(({ sealed }) => sealed));
  const length = pack.length / blocks.length;
  /** Counts the lookups, and the uses of a block's key, between two turns. */
  const turns = [0];
  const step = <T>(result: T): T => {
    turns[turns.length - 1]!++;
    return result;
  };
  const refs = new Map(
    blocks.map(({ hash, key }, at) => {
      const place = { object: "pack", objectBytes: pack.length, offset: at * length, length };
      return [hash, Object.defineProperty({ hash, ...place }, "key", { get: () => step(key) })];
    }),
  );
  const parts = {
    breathe: async () => void turns.push(0),
    ledger: { epoch: 0, find: (hash: string) => step(refs.get(hash)) },
    metrics: { count: () => undefined },
    remote: { get: async () => pack },
    sizes: { pageBytes: 1_024 },
  } as unknown as Parts;
  const fetched: string[] = [];
  await new BlockReader(parts, () => undefined).fetch(refs.keys(), async (taken) => {
    for (const { bytes } of taken) fetched.push(idOf(bytes));
  });
  expect(fetched).toEqual([...refs.keys()]);
  expect(Math.max(...turns)).toBeLessThan(600);
});
