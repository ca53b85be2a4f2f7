/** Adding, getting, and blocks as nobody honest makes them. */
import { createHash } from "node:crypto";
import { lstatSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { join, posix } from "node:path";
import { encode, prepare } from "@ipld/dag-pb";
import type { CID } from "multiformats/cid";
import { CoterieError } from "../../../../../src/core/errors.ts";
import { portableLinkTarget } from "../../../../../src/host/platform/files/file-names.ts";
import { addPath, type AddPathOptions } from "../../../../../src/features/files/shares/dag/add.ts";
import type { OutsideLinks } from "../../../../../src/features/files/shares/schemas.ts";
import type { BlockStore } from "../../../../../src/features/files/shares/blocks/block-store.ts";
import { BlockWriter } from "../../../../../src/features/files/shares/blocks/block-writer.ts";
import { extract } from "../../../../../src/features/files/shares/dag/extract.ts";
import type { ReadBlock } from "../../../../../src/features/files/shares/dag/unixfs.ts";
import { systemRandom } from "../../../../../src/host/system.ts";
import { blockOf } from "../../../../../harness/shares/fixture.ts";
import { hasher } from "../hasher-of-test.ts";

export const { signal } = new AbortController();

export function addOptions(options: Partial<AddPathOptions> = {}): AddPathOptions {
  return { signal, onRead: () => undefined, ...options };
}

export function readerOf(blocks: BlockStore): ReadBlock {
  return async (cid) => {
    const bytes = await blocks.get(cid);
    if (bytes === undefined) throw new CoterieError("NOT_FOUND", `no ${cid.toString()}`);
    return bytes;
  };
}

export async function add(blocks: BlockStore, path: string, options: Partial<AddPathOptions> = {}) {
  const session = blocks.session();
  try {
    const sink = new BlockWriter(blocks, hasher);
    const added = await addPath(sink, path, addOptions(options));
    await sink.end();
    await blocks.retain(added.cid, "pinned");
    return added;
  } finally {
    session[Symbol.dispose]();
  }
}

export function get(
  blocks: BlockStore,
  cid: CID,
  path: string,
  outsideLinks: OutsideLinks = "refuse",
): Promise<void> {
  const options = { signal, random: systemRandom, onWritten: () => undefined, outsideLinks };
  return extract(readerOf(blocks), cid, path, options);
}

/** Path, kind and content of everything in a folder. */
export function treeOf(folder: string, at = ""): Record<string, string> {
  const found: Record<string, string> = {};
  for (const name of readdirSync(join(folder, at))) {
    const path = join(folder, at, name);
    const facts = lstatSync(path);
    const inner = posix.join(at, name);
    if (facts.isSymbolicLink()) found[inner] = `-> ${portableLinkTarget(readlinkSync(path))}`;
    else if (facts.isFile())
      found[inner] = createHash("sha1").update(readFileSync(path)).digest("hex");
    else Object.assign(found, { [inner]: "folder" }, treeOf(folder, inner));
  }
  return found;
}

/** The protobuf message of UnixFS, by hand: type, data, sizes of the parts. */
export function unixfs(type: number, sizes: readonly number[] = [], data?: Uint8Array): Uint8Array {
  const varint = (value: number): number[] => {
    const bytes: number[] = [];
    let rest = value;
    for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push((rest % 128) | 128);
    return [...bytes, rest];
  };
  const content = data === undefined ? [] : [0x12, ...varint(data.length), ...data];
  return Uint8Array.from([
    0x08,
    type,
    ...content,
    ...sizes.flatMap((size) => [0x20, ...varint(size)]),
  ]);
}

export type Link = { readonly cid: CID; readonly name?: string };

export function dagNode(data: Uint8Array, links: readonly Link[]) {
  const Links = links.map(({ cid, name = "" }) => ({ Hash: cid, Name: name, Tsize: 1 }));
  return blockOf(0x70, encode(prepare({ Data: data, Links })));
}
