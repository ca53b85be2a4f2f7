/**
 * Batch headers, which writers sign. `seq` and `prev` chain the headers of a writer in one namespace; `root` is the Merkle
 * root of the entries of the batch. Layout: docs/reference/formats/state.md, "Header".
 */
import QuickLRU from "quick-lru";
import {
  badFormat,
  bytesKey,
  concatBytes,
  decodeUtf8,
  encodeUtf8,
  BinaryReader,
  BinaryWriter,
} from "../../core/codec.ts";
import { domainTag, type Identity, sha256, verifySignature } from "../../core/identity.ts";
import { authorBytes, hashBytes, isNamespace, nonceBytes } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import { encodeEntry, type Entry } from "./entry.ts";
import { timestampMax } from "../hybrid-clock.ts";
import { stateLimits } from "../limits.ts";

const formatVersion = 1;
export const signatureBytes = 64;

export type Header = {
  readonly network: Uint8Array;
  readonly namespace: string;
  readonly author: Uint8Array;
  readonly nonce: Uint8Array;
  /** Starts at 1. */
  readonly seq: bigint;
  /** Hash of the writer's previous header in this namespace; zero for the first. */
  readonly prev: Uint8Array;
  readonly stamp: bigint;
  readonly count: number;
  readonly root: Uint8Array;
  /** Always empty in this version. Reserved for write permissions. */
  readonly capability: Uint8Array;
};

const headerTag = domainTag("coterie/header");
const leafTag = domainTag("coterie/leaf");
export const zeroHash = new Uint8Array(hashBytes);

/** The sequence numbers of redactions, which are in no chain, begin here. See author/redactions.ts. */
export const redactionSeqMin = 2n ** 62n;

export const isRedaction = ({ seq }: Pick<Header, "seq">): boolean => seq >= redactionSeqMin;

export function encodeHeader(header: Header): Uint8Array {
  return new BinaryWriter()
    .u8(formatVersion)
    .bytes(header.network)
    .prefixed(encodeUtf8(header.namespace))
    .bytes(header.author)
    .bytes(header.nonce)
    .u64(header.seq)
    .bytes(header.prev)
    .u64(header.stamp)
    .u16(header.count)
    .bytes(header.root)
    .prefixed(header.capability)
    .finish();
}

/** Decodes and validates everything except the network and the signature. Throws `BAD_FORMAT`. */
export function decodeHeader(bytes: Uint8Array): Header {
  const reader = new BinaryReader(bytes);
  const version = reader.u8();
  if (version !== formatVersion) badFormat(`format version ${version} is not known`);
  const header: Header = {
    network: reader.bytes(hashBytes),
    namespace: decodeUtf8(reader.prefixed(limits.namespaceBytesMax)),
    author: reader.bytes(authorBytes),
    nonce: reader.bytes(nonceBytes),
    seq: reader.u64(),
    prev: reader.bytes(hashBytes),
    stamp: reader.u64(),
    count: reader.u16(),
    root: reader.bytes(hashBytes),
    capability: reader.prefixed(stateLimits.capabilityBytesMax),
  };
  reader.end();
  if (!isNamespace(header.namespace)) badFormat("bad namespace");
  if (header.count < 1 || header.count > limits.batchEntriesMax) badFormat("bad batch size");
  if (header.stamp === 0n || header.stamp === timestampMax) badFormat("bad stamp");
  if (header.seq === 0n) badFormat("bad sequence number");
  if (header.prev.every((byte) => byte === 0) !== (header.seq === 1n)) {
    badFormat("the first header, and no other, has no predecessor");
  }
  return header;
}

/** Size of the largest encoded header. */
export const headerBytesMax = 320 + stateLimits.capabilityBytesMax;

function signedMessage(encoded: Uint8Array): Uint8Array {
  return new BinaryWriter().bytes(headerTag).bytes(encoded).finish();
}

/** Returns the SHA-256 of what is signed, which identifies the header. The signature is not included. */
export function headerHash(encoded: Uint8Array): Uint8Array {
  return sha256(signedMessage(encoded));
}

export function signHeader(encoded: Uint8Array, identity: Identity): Uint8Array {
  return identity.sign(signedMessage(encoded));
}

/** Hashes of recently verified headers. An announced batch is verified again with its body, and may also arrive by sync. */
const verifiedHeaders = new QuickLRU<string, true>({ maxSize: 1_024 });

export function verifyHeader(
  encoded: Uint8Array,
  author: Uint8Array,
  signature: Uint8Array,
): boolean {
  const key = verificationKey(encoded, author, signature);
  if (verifiedHeaders.has(key)) return true;
  if (!verifySignature(author, signedMessage(encoded), signature)) return false;
  verifiedHeaders.set(key, true);
  return true;
}

export type AsyncVerifier = (
  publicKey: Uint8Array,
  message: Uint8Array,
  signature: Uint8Array,
) => Promise<boolean>;

/** Spares a following `verifyHeader` the work, if the signature is valid. */
export async function verifyHeaderAhead(
  verify: AsyncVerifier,
  encoded: Uint8Array,
  author: Uint8Array,
  signature: Uint8Array,
): Promise<void> {
  const key = verificationKey(encoded, author, signature);
  if (!verifiedHeaders.has(key) && (await verify(author, signedMessage(encoded), signature)))
    verifiedHeaders.set(key, true);
}

function verificationKey(encoded: Uint8Array, author: Uint8Array, signature: Uint8Array): string {
  return bytesKey(
    sha256(new BinaryWriter().bytes(author).bytes(signature).bytes(encoded).finish()),
  );
}

export function writerOf(header: Pick<Header, "author" | "nonce">): Uint8Array {
  return new BinaryWriter().bytes(header.author).bytes(header.nonce).finish();
}

type LeafContext = Pick<
  Header,
  "network" | "namespace" | "author" | "nonce" | "seq" | "stamp" | "capability"
>;

/**
 * Returns a function that hashes the entries of one header: SHA-256(tag, version, network, namespace, writer, seq, stamp,
 * index, SHA-256(capability), entry), with lengths before the fields of variable size.
 */
export function leafHasher(context: LeafContext): (index: number, entry: Uint8Array) => Uint8Array {
  const prefix = new BinaryWriter()
    .bytes(leafTag)
    .u8(formatVersion)
    .bytes(context.network)
    .prefixedText(context.namespace)
    .bytes(context.author)
    .bytes(context.nonce)
    .u64(context.seq)
    .u64(context.stamp)
    .finish();
  const capability = sha256(context.capability);
  const fixedBytes = prefix.length + 2 + capability.length + 4;
  let message: Uint8Array = new Uint8Array(fixedBytes + 512);
  message.set(prefix);
  message.set(capability, prefix.length + 2);
  let view = new DataView(message.buffer);
  return (index, entry) => {
    const length = fixedBytes + entry.length;
    if (length > message.length) {
      message = concatBytes(message.subarray(0, fixedBytes), new Uint8Array(2 * entry.length));
      view = new DataView(message.buffer);
    }
    view.setUint16(prefix.length, index);
    view.setUint32(fixedBytes - 4, entry.length);
    message.set(entry, fixedBytes);
    return sha256(message.subarray(0, length));
  };
}

export function encodeEntries(entries: readonly Entry[]): Uint8Array[] {
  return entries.map(encodeEntry);
}
