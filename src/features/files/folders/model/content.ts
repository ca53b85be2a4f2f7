/**
 * What a path holds. A file of one chunk is named by its SHA-256. A larger file is named like its hash list, which has the SHA-256 of
 * each chunk and is split into chunks in the same way.
 */
import { hash } from "node:crypto";
import { hashBytes } from "../../../../core/ids.ts";
import type { Noise } from "./noise.ts";

export type FileContent = {
  readonly kind: "file";
  /** 64 hexadecimal digits. It identifies the bytes only together with `size`. */
  readonly hash: string;
  readonly size: number;
  readonly isExecutable: boolean;
  /** Only its owner had access. It applies to new paths, and is no difference between contents. */
  readonly isPrivate?: true;
  /** Earlier releases do not record it. */
  readonly noise?: Noise;
};

export type Content =
  | FileContent
  | { readonly kind: "link"; readonly target: string }
  | { readonly kind: "directory"; readonly isPrivate?: true }
  /** `removed` is the `bytesId` of the file or link that was there, and `wasCopy` says that it was a conflict copy. */
  | { readonly kind: "deleted"; readonly removed?: string; readonly wasCopy?: boolean }
  /** Written by a later version, or invalid. */
  | { readonly kind: "unsupported" };

export const absent: Content = { kind: "deleted" };
export const directory: Content = { kind: "directory" };

export const hashOf = (bytes: Uint8Array | string): string => hash("sha256", bytes, "hex");

/** Equal for contents that differ at most in the executable bit. */
export function bytesId(content: Content): string {
  if (content.kind === "file") return `${content.hash}-${content.size}`;
  return content.kind === "link" ? `${hashOf(content.target)}-link` : content.kind;
}

export const hasSameBytes = (a: Content, b: Content): boolean => bytesId(a) === bytesId(b);

export const isExecutable = (content: Content): boolean =>
  content.kind === "file" && content.isExecutable;

export const isPrivate = (content: Content): boolean => "isPrivate" in content;

export const isSameContent = (a: Content, b: Content): boolean =>
  hasSameBytes(a, b) && isExecutable(a) === isExecutable(b);

/** Equal for the same content. */
export const stateId = (content: Content): string => `${bytesId(content)} ${isExecutable(content)}`;

/** A chunk of a file or of a hash list. */
export type Block = { readonly hash: string; readonly offset: number; readonly length: number };

/** A block of a file on disk, or one with its bytes. */
export type HeldBlock = Block & { readonly bytes?: Uint8Array };

/** The sizes of a file's hash lists from the root down, then that of the file. */
export function levelSizes(size: number, chunkBytes: number): number[] {
  if (size <= chunkBytes) return [size];
  return [...levelSizes(hashBytes * Math.ceil(size / chunkBytes), chunkBytes), size];
}

export function blocksOf(hashes: readonly string[], size: number, chunkBytes: number): Block[] {
  return hashes.map((each, index) => {
    const offset = index * chunkBytes;
    return { hash: each, offset, length: Math.min(chunkBytes, size - offset) };
  });
}

export function parseHashList(bytes: Uint8Array): string[] {
  return bytes.toHex().match(/.{64}/g) ?? [];
}

/** The root hash of a file with these chunks, and the blocks of its hash lists. */
export function buildHashLists(
  hashes: readonly string[],
  chunkBytes: number,
): { readonly root: string; readonly lists: readonly HeldBlock[] } {
  if (hashes.length === 1) return { root: hashes[0]!, lists: [] };
  const list = Buffer.from(hashes.join(""), "hex");
  const blocks: HeldBlock[] = [];
  for (let offset = 0; offset < list.length; offset += chunkBytes) {
    const bytes = list.subarray(offset, offset + chunkBytes);
    blocks.push({ hash: hashOf(bytes), offset, length: bytes.length, bytes });
  }
  const above = buildHashLists(
    blocks.map((block) => block.hash),
    chunkBytes,
  );
  return { root: above.root, lists: [...above.lists, ...blocks] };
}
