import { expect, test } from "vitest";
import { buildFile } from "../../../../../src/features/files/shares/dag/unixfs.ts";
import { built, stream } from "./cid-vectors.ts";
import { MiB } from "../../../../../harness/shares/fixture.ts";

test.each([
  [1_024 * MiB, "bafybeihmf37wcuvtx4hpu7he5zl5qaf2ineo2lqlfrapokkm5zzw7zyhvm"],
  [1_024 * MiB + 1, "bafybeibdsi225ugbkmpbdohnxioyab6jsqrmkts3twhpvfnzp77xtzpyhe"],
])("a file of %i bytes has its published CID", async (size, expected) => {
  const content = () => stream("v1-2025-seed", size);
  expect(await built((sink) => buildFile(sink, content()))).toBe(expected);
});
