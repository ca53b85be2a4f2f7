/**
 * The vectors of IPIP-499 for `unixfs-v1-2025`, made by kubo: test/cli/cid_profiles_test.go of ipfs/kubo and
 * ipfs/js-ipfs-unixfs:packages/ipfs-unixfs-importer/test/ipip-499-profiles.spec.ts. Their bytes are the ChaCha20 key
 * stream under SHA-256 of a seed and a nonce of zeros; names are letters drawn by such bytes.
 */
import { createCipheriv, createHash } from "node:crypto";
import { BlockWriter } from "../../../../../src/features/files/shares/blocks/block-writer.ts";
import { type BuiltNode } from "../../../../../src/features/files/shares/dag/unixfs.ts";
import { blocksOfTest } from "../blocks/block-store-of-test.ts";
import { MiB } from "../../../../../harness/shares/fixture.ts";
import { hasher } from "../hasher-of-test.ts";

export function keyStream(seed: string): (bytes: number) => Buffer {
  const key = createHash("sha256").update(seed).digest();
  const cipher = createCipheriv("chacha20", key, Buffer.alloc(16));
  return (bytes) => cipher.update(Buffer.alloc(bytes));
}

export async function* stream(seed: string, size: number): AsyncGenerator<Uint8Array> {
  const next = keyStream(seed);
  for (let left = size; left > 0; left -= MiB) yield next(Math.min(MiB, left));
}

export async function built(build: (sink: BlockWriter) => Promise<BuiltNode>): Promise<string> {
  const { blocks } = await blocksOfTest();
  const sink = new BlockWriter(blocks, hasher);
  const { cid } = await build(sink);
  await sink.end();
  return cid.toString();
}
