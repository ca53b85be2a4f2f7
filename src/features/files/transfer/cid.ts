/**
 * CIDs of blocks and the 33-byte keys under which they are stored: one byte for the codec, then the SHA-256. The codec is
 * part of the key because links are counted: the same bytes are a leaf under one codec and link other blocks under the
 * other. Blocks are raw (leaves) or dag-pb (nodes of UnixFS). Versions 0 and 1 of a CID give the same key.
 */
import { hash } from "node:crypto";
import { code as dagPb, decode } from "@ipld/dag-pb";
import { CID } from "multiformats/cid";
import { code as raw } from "multiformats/codecs/raw";
import { create as createDigest } from "multiformats/hashes/digest";
import { BinaryReader } from "../../../core/codec.ts";
import { equals } from "uint8arrays/equals";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { transferLimits } from "./limits.ts";

/** Blocks as transfers need them. Callers must not change the bytes they get. */
export interface Blocks {
  /** True if the block is here. It is then kept until the write sessions end that are open now. */
  claim(cid: CID): boolean;
  get(cid: CID, signal?: AbortSignal): Promise<Uint8Array | undefined>;
  /**
   * Reads a block from disk and compares it with its CID. If it is damaged, `get` no longer returns it.
   * @internal
   */
  isIntact?(cid: CID): Promise<boolean>;
  /**
   * Stores verified blocks. Resolves when they are written to a pack (but not flushed); the buffers may be reused then,
   * pooled ones only through their pool.
   * Rejects with `FILES_QUOTA` or `STORE_FULL`.
   */
  putMany(blocks: readonly { readonly cid: CID; readonly bytes: Uint8Array }[]): Promise<void>;
  /** Resolves when all blocks written before are on disk. */
  flush(): Promise<void>;
}

/** Stores nothing, and has nothing: a probe fetches blocks even if they are here. */
export const discardingBlocks: Blocks = {
  claim: () => false,
  get: async () => undefined,
  putMany: async () => undefined,
  flush: async () => undefined,
};

export const blockKeyBytes = 33;
export const blockCodecs = { raw, dagPb } as const;

const sha256 = 0x12;

/** Throws `BAD_BLOCK` for codecs other than raw and dag-pb and for hashes other than SHA-256. */
export function keyFromCid(cid: CID): Uint8Array {
  const { code, digest } = cid.multihash;
  const known = cid.code === raw || cid.code === dagPb;
  if (!known || code !== sha256 || digest.length !== blockKeyBytes - 1) {
    throw new CoterieError("BAD_BLOCK", `${cid.toString()} has an unsupported codec or hash`, {
      hint: "files consist of raw and dag-pb blocks with SHA-256 hashes",
    });
  }
  const key = new Uint8Array(blockKeyBytes);
  key[0] = cid.code;
  key.set(digest, 1);
  return key;
}

export function cidFromKey(key: Uint8Array): CID {
  return CID.createV1(key[0]!, createDigest(sha256, key.slice(1)));
}

/** Parses a CID and converts it to version 1. Throws `BAD_REQUEST`, or `BAD_BLOCK` for an unsupported codec or hash. */
export function parseRootCid(text: string): CID {
  let cid: CID;
  try {
    cid = CID.parse(text);
  } catch (error) {
    throw new CoterieError("BAD_REQUEST", `${JSON.stringify(text)} is not a CID`, { cause: error });
  }
  keyFromCid(cid);
  return cid.toV1();
}

export function isCid(text: string): boolean {
  try {
    CID.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** The key as a string with one character per byte, for use in maps. */
export function keyString(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString("latin1");
}

export function keyFromString(name: string): Uint8Array {
  return new Uint8Array(Buffer.from(name, "latin1"));
}

/** True if the hash of the bytes is that of the CID. */
export function isValidBlock(cid: CID, bytes: Uint8Array): boolean {
  if (cid.multihash.code !== sha256 || bytes.length > transferLimits.blockBytesMax) return false;
  return equals(sha256Of(bytes), cid.multihash.digest);
}

export function sha256Of(bytes: Uint8Array): Uint8Array {
  return hash("sha256", bytes, "buffer");
}

export function isLeaf(cid: CID): boolean {
  return cid.code === blockCodecs.raw;
}

/** True for the key of a block that can have links. */
export function isInnerKey(key: Uint8Array): boolean {
  return key[0] === blockCodecs.dagPb;
}

/** Links in the order of the block. Throws `BAD_BLOCK` if it is malformed or has too many, `UNSUPPORTED_TYPE` for other codecs. */
export function orderedLinks(cid: CID, bytes: Uint8Array): readonly CID[] {
  if (isLeaf(cid)) return [];
  if (cid.code === blockCodecs.dagPb) return dagPbLinks(bytes);
  throw new CoterieError("UNSUPPORTED_TYPE", `${cid.toString()} is neither a file nor a folder`);
}

/** Keys of the linked blocks without duplicates. Throws `BAD_BLOCK`. */
export function linkedKeys(key: Uint8Array, bytes: Uint8Array): Uint8Array[] {
  if (!isInnerKey(key)) return [];
  const names = new Set(dagPbLinks(bytes).map((link) => keyString(keyFromCid(link))));
  return Array.from(names, keyFromString);
}

function dagPbLinks(bytes: Uint8Array): CID[] {
  try {
    // counted before decoding: a block of 2 MiB may have a hundred thousand links
    if (countFields(bytes) <= transferLimits.blockLinksMax)
      return decode(bytes).Links.map(({ Hash }) => Hash);
  } catch (error) {
    const { message } = toCoterieError(error);
    throw new CoterieError("BAD_BLOCK", `a block is not valid dag-pb: ${message}`, {
      cause: error,
    });
  }
  throw new CoterieError(
    "BAD_BLOCK",
    `a block has more than ${transferLimits.blockLinksMax} links`,
  );
}

/** Number of fields in a protobuf message whose fields are all length-delimited. */
function countFields(bytes: Uint8Array): number {
  const reader = new BinaryReader(bytes);
  let count = 0;
  while (reader.remaining > 0) {
    if ((reader.varint() & 7) !== 2) throw new Error("unexpected wire type");
    reader.prefixed(bytes.length);
    count++;
  }
  return count;
}
