/** What `extract` does to a path at which something is, or appears while it writes. */
import fs, { mkdirSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import type { CID } from "multiformats/cid";
import { afterEach, expect, test, vi } from "vitest";
import { CoterieError } from "../../../../../src/core/errors.ts";
import {
  extract,
  type ExtractOptions,
} from "../../../../../src/features/files/shares/dag/extract.ts";
import { systemRandom } from "../../../../../src/host/system.ts";
import { codedError } from "../../../../support/coded-error.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import { blockOf } from "../../../../../harness/shares/fixture.ts";
import { dagNode, signal, treeOf, unixfs } from "./unixfs-fixture.ts";

type Kind = "file" | "folder";

const file = blockOf(0x55, Buffer.from("new"));
const roots = { file, folder: dagNode(unixfs(1), [{ cid: file.cid, name: "new" }]) };
const kinds = ["file", "folder"] as const;
const pairs = kinds.flatMap((fresh) => kinds.map((present) => [fresh, present] as const));
const failure = (code: string): Error => Object.assign(new Error(code), { code });
const mayReplace = { checkReplaced: async () => undefined };

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

/** Returns the tree of the folder after it. */
function plant(folder: string, kind: Kind, text: string): Record<string, string> {
  if (kind === "folder") mkdirSync(join(folder, "out"));
  writeFileSync(join(folder, "out", kind === "folder" ? text : ""), text);
  return treeOf(folder);
}

function get(folder: string, kind: Kind, options: Partial<ExtractOptions> = {}): Promise<void> {
  return extract(
    async (cid) => (cid.equals(file.cid) ? file : roots.folder).bytes,
    roots[kind].cid,
    join(folder, "out"),
    { signal, random: systemRandom, onWritten() {}, ...options },
  );
}

test.each(pairs)("a %s replaces a %s only if the check allows it", async (fresh, present) => {
  const folder = temporaryFolder();
  const before = plant(folder, present, "mine");
  const onWritten = vi.fn();
  await codedError(() => get(folder, fresh, { onWritten }), "BAD_FILE");
  expect(onWritten).not.toHaveBeenCalled();
  const checkReplaced = (): Promise<void> => Promise.reject(failure("EACCES"));
  await codedError(() => get(folder, fresh, { checkReplaced }), "BAD_FILE");
  expect(treeOf(folder)).toEqual(before);
  await get(folder, fresh, mayReplace);
  expect(treeOf(folder)).toEqual(plant(temporaryFolder(), fresh, "new"));
});

test.each(pairs)("a %s does not replace a %s that appears meanwhile", async (fresh, present) => {
  const folder = temporaryFolder();
  const onWritten = (): void => void plant(folder, present, "mine");
  await codedError(() => get(folder, fresh, { onWritten }), "BAD_FILE");
  expect(treeOf(folder)).toEqual(plant(temporaryFolder(), present, "mine"));
});

test("a folder that lacks a block is not written, unless the caller accepts that", async () => {
  const folder = temporaryFolder();
  const read = async (cid: CID): Promise<Uint8Array> => {
    if (cid.equals(file.cid)) throw new CoterieError("NOT_FOUND", "no member has it");
    return roots.folder.bytes;
  };
  const options = { signal, random: systemRandom, onWritten() {} };
  await codedError(
    () => extract(read, roots.folder.cid, join(folder, "out"), options),
    "NOT_FOUND",
  );
  expect(treeOf(folder)).toEqual({});
});

test("a file is written on a disk without hard links", async () => {
  const folder = temporaryFolder();
  const link = vi.spyOn(fs.promises, "link").mockRejectedValue(failure("ENOTSUP"));
  syncBuiltinESMExports();
  await get(folder, "file");
  expect(link).toHaveBeenCalled();
  expect(treeOf(folder)).toEqual(plant(temporaryFolder(), "file", "new"));
});

test("a path that cannot be examined does not count as free", async () => {
  const folder = temporaryFolder();
  vi.spyOn(fs.promises, "lstat").mockRejectedValue(failure("EIO"));
  syncBuiltinESMExports();
  await expect(get(folder, "folder")).rejects.toThrow("EIO");
  expect(treeOf(folder)).toEqual({});
});

test.each([1, 2, 3])("a folder stays if rename %i of its replacement fails", async (failing) => {
  const folder = temporaryFolder();
  const before = plant(folder, "folder", "mine");
  const { rename } = fs.promises;
  let calls = 0;
  vi.spyOn(fs.promises, "rename").mockImplementation((from, to) =>
    ++calls === failing ? Promise.reject(failure("EIO")) : rename(from, to),
  );
  await expect(get(folder, "folder", mayReplace)).rejects.toThrow("EIO");
  expect(treeOf(folder)).toEqual(before);
});
