/**
 * Bundles: a signed header with some or all of its entries, and the Merkle hashes of the others. Entries are only ever sent
 * in bundles, so a node that receives a single entry can verify it like one that receives the whole batch. Layout:
 * docs/reference/formats/state.md, "Bundle".
 *
 * Gossip splits the bundle of a whole batch into a head (what is signed) and a body (the entries). The body uses front
 * coding: each entry is written as its difference from the previous one, which saves about 14 bytes per register. Layout:
 * docs/reference/formats/wire.md, "Gossip".
 */
import { badFormat, concatBytes, BinaryReader, BinaryWriter } from "../../core/codec.ts";
import { equals } from "uint8arrays/equals";
import { CoterieError } from "../../core/errors.ts";
import { hashBytes, isPeerId, publicKeyOf } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import { decodeEntry, type Entry, entryProblem } from "./entry.ts";
import { forkProofProblem } from "./fork-proof.ts";
import {
  type AsyncVerifier,
  decodeHeader,
  type Header,
  headerBytesMax,
  headerHash,
  leafHasher,
  signatureBytes,
  verifyHeader,
  verifyHeaderAhead,
  writerOf,
} from "./header.ts";
import { stateLimits } from "../limits.ts";
import { LeafSet, PrunedTree } from "./merkle.ts";
import { rosterNamespace, statementProblem } from "./statements.ts";

export type BatchHead = {
  readonly header: Header;
  /** The signed bytes. */
  readonly encoded: Uint8Array;
  readonly signature: Uint8Array;
};

/** Splits the bundle of a whole batch. Throws `BAD_FORMAT` if entries are missing. */
export function splitBatch(bundle: Uint8Array): { head: Uint8Array; body: Uint8Array } {
  const reader = new BinaryReader(bundle);
  const { count } = decodeHeader(reader.prefixed(headerBytesMax));
  reader.bytes(signatureBytes);
  const head = bundle.subarray(0, reader.offset);
  if (LeafSet.decode(count, reader.bytes(Math.ceil(count / 8))).size !== count) {
    badFormat("not a whole batch");
  }
  const out = new BinaryWriter();
  let before: Uint8Array = new Uint8Array(0);
  for (let index = 0; index < count; index++) {
    const entry = reader.prefixed(bundle.length);
    const shared = commonPrefixLength(before, entry);
    out.varint(shared).prefixed(entry.subarray(shared));
    before = entry;
  }
  reader.end();
  return { head, body: out.finish() };
}

/** Returns the encoded header of a bundle. Throws `BAD_FORMAT`. */
export function encodedHeaderOf(bundle: Uint8Array): Uint8Array {
  return new BinaryReader(bundle).prefixed(headerBytesMax);
}

/** Throws `BAD_FORMAT`. */
export function decodeBatchHead(head: Uint8Array): BatchHead {
  const reader = new BinaryReader(head);
  const encoded = reader.prefixed(headerBytesMax);
  const signature = reader.bytes(signatureBytes);
  reader.end();
  return { header: decodeHeader(encoded), encoded, signature };
}

/** Joins what `splitBatch` returned. Throws `BAD_FORMAT`, also if the decoded entries would exceed the limits. */
export function joinBatch(head: Uint8Array, body: Uint8Array): Uint8Array {
  const { count } = decodeBatchHead(head).header;
  const reader = new BinaryReader(body);
  const out = new BinaryWriter().bytes(LeafSet.all(count).bits);
  let before: Uint8Array = new Uint8Array(0);
  for (let index = 0; index < count; index++) {
    const shared = reader.varint();
    if (shared > before.length) badFormat("more is shared than there is");
    const rest = reader.prefixed(stateLimits.entryBytesMax);
    const length = shared + rest.length;
    if (length > stateLimits.entryBytesMax || out.length + length > limits.syncBundleBytesMax) {
      badFormat("a batch over the limit");
    }
    const entry: Uint8Array = new BinaryWriter()
      .bytes(before.subarray(0, shared))
      .bytes(rest)
      .finish();
    if (commonPrefixLength(before, entry) !== shared)
      badFormat("an entry not in its shortest form");
    out.prefixed(entry);
    before = entry;
  }
  reader.end();
  return concatBytes(head, out.finish());
}

function commonPrefixLength(a: Uint8Array, b: Uint8Array): number {
  const most = Math.min(a.length, b.length);
  let length = 0;
  while (length < most && a[length] === b[length]) length++;
  return length;
}

export type BundleInfo = {
  readonly author: Uint8Array;
  readonly nonce: Uint8Array;
  readonly stamp: bigint;
  /** Number of entries in the bundle. */
  readonly entries: number;
};

/** Reads the author, timestamp and size without verifying anything, for rate limits. Undefined if malformed. */
export function peekBundle(bundle: Uint8Array): BundleInfo | undefined {
  try {
    const reader = new BinaryReader(bundle);
    const { author, nonce, stamp, count } = decodeHeader(reader.prefixed(headerBytesMax));
    reader.bytes(signatureBytes);
    const present = LeafSet.decode(count, reader.bytes(Math.ceil(count / 8)));
    return { author, nonce, stamp, entries: present.size };
  } catch (error) {
    if (error instanceof CoterieError && error.code === "BAD_FORMAT") return undefined;
    throw error;
  }
}

/** See `verifyHeaderAhead`. A malformed bundle is left for `verifyBundle` to refuse. */
export async function verifyBundleAhead(verify: AsyncVerifier, bundle: Uint8Array): Promise<void> {
  const author = peekBundle(bundle)?.author;
  if (author === undefined) return;
  const reader = new BinaryReader(bundle);
  await verifyHeaderAhead(
    verify,
    reader.prefixed(headerBytesMax),
    author,
    reader.bytes(signatureBytes),
  );
}

/** A verified header. */
export type SignedHeader = {
  readonly header: Header;
  readonly encoded: Uint8Array;
  readonly signature: Uint8Array;
  readonly hash: Uint8Array;
  /** Author and nonce, 40 bytes. */
  readonly writer: Uint8Array;
};

/** An entry that is proven to belong to its header. */
export type VerifiedEntry = {
  readonly index: number;
  readonly hash: Uint8Array;
  readonly encoded: Uint8Array;
  readonly entry: Entry;
};

export type VerifiedBundle = SignedHeader & {
  /** The encoded bundle. */
  readonly bytes: Uint8Array;
  /** Number of entries in `bytes`, including refused ones. */
  readonly entryCount: number;
  readonly tree: PrunedTree;
  readonly entries: readonly VerifiedEntry[];
  /** One reason for each refused entry. */
  readonly refusals: readonly string[];
};

export function encodeBundle(
  header: { readonly encoded: Uint8Array; readonly signature: Uint8Array },
  present: LeafSet,
  entries: readonly Uint8Array[],
  hashes: readonly Uint8Array[],
): Uint8Array {
  const out = new BinaryWriter();
  out.prefixed(header.encoded).bytes(header.signature).bytes(present.bits);
  for (const entry of entries) out.prefixed(entry);
  for (const hash of hashes) out.bytes(hash);
  return out.finish();
}

/** Upper bound of the size of a bundle without its entries. */
export const bundleOverheadBytes = headerBytesMax + signatureBytes + 16;

/** A decoded bundle. Neither the signature nor the Merkle root is verified. */
type DecodedBundle = {
  readonly header: Header;
  readonly encoded: Uint8Array;
  readonly signature: Uint8Array;
  /** By index, ascending. */
  readonly entries: ReadonlyMap<number, Uint8Array>;
  readonly tree: PrunedTree;
};

/** Throws `BAD_FORMAT`. */
export function decodeBundle(bytes: Uint8Array): DecodedBundle {
  const reader = new BinaryReader(bytes);
  const encoded = reader.prefixed(headerBytesMax);
  const header = decodeHeader(encoded);
  const signature = reader.bytes(signatureBytes);
  const present = LeafSet.decode(header.count, reader.bytes(Math.ceil(header.count / 8)));
  if (present.size === 0) badFormat("bundle without entries");
  const entries = new Map<number, Uint8Array>();
  // decodeEntry refuses entries that are too large, so that the others remain valid
  for (const index of present) entries.set(index, reader.prefixed(bytes.length));
  const hashOf = leafHasher(header);
  const tree = PrunedTree.build(
    present,
    (index) => hashOf(index, entries.get(index)!),
    () => reader.bytes(hashBytes),
  );
  reader.end();
  return { header, encoded, signature, entries, tree };
}

/**
 * Decodes a bundle and verifies its signature, its Merkle root and its entries. Throws `BAD_FORMAT` if the bundle is invalid;
 * invalid entries are only left out, with a reason in `refusals`.
 */
export function verifyBundle(bytes: Uint8Array, network: Uint8Array): VerifiedBundle {
  const { header, encoded, signature, entries: raw, tree } = decodeBundle(bytes);
  if (!equals(header.network, network)) badFormat("of another network");
  if (!equals(tree.root, header.root)) badFormat("entries do not match the signed root");
  if (!verifyHeader(encoded, header.author, signature)) badFormat("wrong signature");

  const entries: VerifiedEntry[] = [];
  const refusals: string[] = [];
  for (const [index, entryBytes] of raw) {
    const verified = verifyEntry(header, index, tree.leaf(index)!, entryBytes);
    if (typeof verified === "string") refusals.push(verified);
    else entries.push(verified);
  }
  return {
    bytes,
    entryCount: raw.size,
    header,
    encoded,
    signature,
    hash: headerHash(encoded),
    writer: writerOf(header),
    tree,
    entries,
    refusals,
  };
}

function verifyEntry(
  header: Header,
  index: number,
  hash: Uint8Array,
  encoded: Uint8Array,
): VerifiedEntry | string {
  let entry: Entry;
  try {
    entry = decodeEntry(encoded);
  } catch (error) {
    return error instanceof Error ? error.message : "undecodable entry";
  }
  const problem = entryProblem(entry, header.stamp) ?? sysEntryProblem(header, entry);
  return problem ?? { index, hash, encoded, entry };
}

/**
 * In namespace `sys`, only the member itself can write keys that start with `members/<id>`, and `forks/` has valid proofs;
 * namespace `roster` has valid statements.
 */
function sysEntryProblem(header: Header, entry: Entry): string | undefined {
  if (header.namespace === rosterNamespace) return statementProblem(header.network, entry);
  if (header.namespace !== "sys") return undefined;
  if (!entry.key.startsWith("members/")) return forkProofProblem(header.network, entry);
  const owner = entry.key.split("/", 2)[1]!;
  if (!isPeerId(owner)) return "not a member's key";
  return equals(publicKeyOf(owner), header.author) ? undefined : "another member's key";
}
