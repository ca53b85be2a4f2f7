/**
 * The writer of this node. It signs one header per batch, over the Merkle root of the entries. In each namespace, its headers
 * form a chain: each has the next sequence number and the hash of the previous header.
 */
import { concatBytes, decodeUtf8, BinaryReader, BinaryWriter } from "../../core/codec.ts";
import { fromHex } from "../../core/hex.ts";
import { equals } from "uint8arrays/equals";
import type { Identity } from "../../core/identity.ts";
import { authorBytes, hashBytes } from "../../core/ids.ts";
import type { Store, StoreReader, StoreWriter } from "../../core/ports.ts";
import { encodeBundle, type SignedHeader, type VerifiedBundle } from "../format/bundle.ts";
import type { Entry } from "../format/entry.ts";
import { headersAtSeq, keepHeader, removeKeptHeaders } from "./header-index.ts";
import {
  encodeEntries,
  encodeHeader,
  type Header,
  headerHash,
  isRedaction,
  leafHasher,
  signHeader,
  writerOf,
  zeroHash,
} from "../format/header.ts";
import { stateLimits } from "../limits.ts";
import type { ApplyResult, LiveEntriesWriter } from "./live-entries-writer.ts";
import { LeafSet, PrunedTree } from "../format/merkle.ts";
import { isSignedDuringPause } from "../author/pauses.ts";
import { metaKey, prefixEnd } from "./tables.ts";

/** The author key of this node and the current nonce. */
export class LocalWriter {
  readonly author: Uint8Array;
  #writer: Uint8Array;
  /** The namespaces in which the stored position is ahead, see author/reservation.ts. Forgetting one only skips some numbers. */
  readonly #reserved = new Set<string>();

  constructor(author: Uint8Array, nonce: Uint8Array) {
    this.author = author;
    this.#writer = concatBytes(author, nonce);
  }

  /** Author and nonce, 40 bytes. */
  get bytes(): Uint8Array {
    return this.#writer;
  }

  get nonce(): Uint8Array {
    return this.#writer.subarray(authorBytes);
  }

  changeNonce(nonce: Uint8Array): void {
    this.#writer = concatBytes(this.author, nonce);
    this.#reserved.clear();
  }

  /** Returns by how much the stored position of a chain is ahead of its last header. */
  leadOf(namespace: string, nonce: Uint8Array): bigint {
    const isReserved = this.#reserved.has(namespace) && equals(nonce, this.nonce);
    return isReserved ? stateLimits.reservedBatches : 0n;
  }

  /** Of the current writer. */
  lastSeq(store: StoreReader, namespace: string): bigint {
    return readChain(store, namespace, this.nonce).seq - this.leadOf(namespace, this.nonce);
  }

  /** Keeps the stored position ahead until `release`, and returns it. Throws errors of the store. */
  reserve(store: Store, namespace: string): bigint {
    if (!this.#reserved.has(namespace)) {
      store.transaction((tx) => this.#shift(tx, namespace, stateLimits.reservedBatches));
      this.#reserved.add(namespace);
    }
    return readChain(store, namespace, this.nonce).seq;
  }

  /** Throws errors of the store. */
  release(store: Store): void {
    store.transaction((tx) => {
      for (const name of this.#reserved) this.#shift(tx, name, -stateLimits.reservedBatches);
    });
    this.#reserved.clear();
  }

  #shift(tx: StoreWriter, namespace: string, by: bigint): void {
    const { seq, hash } = readChain(tx, namespace, this.nonce);
    tx.put(chainKey(namespace, this.nonce), encodeChain({ seq: seq + by, hash }));
  }

  isCurrent(writer: Uint8Array): boolean {
    return equals(writer, this.#writer);
  }

  /** True for every writer of this node, former ones too. */
  isOwnWriter(writer: Uint8Array): boolean {
    return equals(writer.subarray(0, authorBytes), this.author);
  }

  /** True for the last headers of the current writer, see header-index.ts. */
  keeps(store: StoreReader, { namespace, seq }: Header, writer: Uint8Array): boolean {
    if (!this.isCurrent(writer) || isRedaction({ seq })) return false;
    return seq + BigInt(stateLimits.ownHeadersKept) > this.lastSeq(store, namespace);
  }

  /** Returns true if a header of this store's writer is unknown here, so that another copy of the store must have signed it. */
  isSignedElsewhere(store: StoreReader, signed: SignedHeader): boolean {
    const { header, hash, writer } = signed;
    if (!this.isOwnWriter(writer) || isRedaction(header)) return false;
    if (!this.isCurrent(writer)) return isSignedDuringPause(store, this.#writer, signed);
    const { namespace, seq } = header;
    if (seq > this.lastSeq(store, namespace)) return true;
    return headersAtSeq(store, namespace, writer, seq).some((known) => !equals(known.hash, hash));
  }
}

export type Signer = {
  readonly identity: Identity;
  readonly network: Uint8Array;
  readonly nonce: Uint8Array;
  /** Without it, no position is reserved. */
  readonly own?: LocalWriter;
};

/** Entries that get one signature. */
export type UnsignedBatch = {
  readonly namespace: string;
  readonly entries: readonly Entry[];
  readonly stamp: bigint;
};

/** Signs a batch, applies it and advances the writer's position. */
export function signAndApply(
  tx: StoreWriter,
  live: LiveEntriesWriter,
  signer: Signer,
  { namespace, entries, stamp }: UnsignedBatch,
): { readonly signed: VerifiedBundle; readonly applied: ApplyResult } {
  const { seq, hash } = readChain(tx, namespace, signer.nonce);
  const lead = signer.own?.leadOf(namespace, signer.nonce) ?? 0n;
  const signed = signBatch({ seq: seq - lead, hash }, signer, namespace, entries, stamp);
  tx.put(chainKey(namespace, signer.nonce), encodeChain({ seq: seq + 1n, hash: signed.hash }));
  const applied = live.apply(signed);
  keepHeader(tx, signed);
  return { signed, applied };
}

export function signBatch(
  chain: { readonly seq: bigint; readonly hash: Uint8Array },
  { identity, network, nonce }: Signer,
  namespace: string,
  entries: readonly Entry[],
  stamp: bigint,
): VerifiedBundle {
  const position = {
    network,
    namespace,
    author: identity.publicKey,
    nonce,
    seq: chain.seq + 1n,
    prev: chain.hash,
    stamp,
    capability: new Uint8Array(0),
  };
  const encodedEntries = encodeEntries(entries);
  const hashOf = leafHasher(position);
  const hashes = encodedEntries.map((encoded, index) => hashOf(index, encoded));
  const all = LeafSet.all(entries.length);
  const tree = PrunedTree.build(
    all,
    (index) => hashes[index]!,
    () => zeroHash,
  );
  const header: Header = { ...position, count: entries.length, root: tree.root };
  const encoded = encodeHeader(header);
  const signature = signHeader(encoded, identity);
  const verified = entries.map((entry, index) => ({
    index,
    hash: hashes[index]!,
    encoded: encodedEntries[index]!,
    entry,
  }));
  return {
    bytes: encodeBundle({ encoded, signature }, all, encodedEntries, []),
    entryCount: entries.length,
    header,
    encoded,
    signature,
    hash: headerHash(encoded),
    writer: writerOf(header),
    tree,
    entries: verified,
    refusals: [],
  };
}

/** The last header of a writer in one namespace. */
type ChainPosition = { readonly seq: bigint; readonly hash: Uint8Array };

const chainPrefix = "chain/";

function chainKey(namespace: string, nonce: Uint8Array): Uint8Array {
  return metaKey(`${chainPrefix}${nonce.toHex()}/${namespace}`);
}

/** Removes what was kept for former writers of this node: those that retired, whose store was moved, or whose run has ended. */
export function forgetFormerWriters(
  tx: StoreWriter,
  author: Uint8Array,
  isInUse: (writer: Uint8Array) => boolean,
): void {
  const from = metaKey(chainPrefix);
  const keys = Array.from(tx.range({ from, to: prefixEnd(from) }), ({ key }) => key.slice());
  for (const key of keys) {
    const [nonceText = "", namespace = ""] = decodeUtf8(key.subarray(from.length)).split("/");
    const nonce = fromHex(nonceText);
    const writer = concatBytes(author, nonce);
    if (isInUse(writer)) continue;
    removeKeptHeaders(tx, namespace, writer, readChain(tx, namespace, nonce).seq);
    tx.remove(key);
  }
}

function encodeChain({ seq, hash }: ChainPosition): Uint8Array {
  return new BinaryWriter().u64(seq).bytes(hash).finish();
}

function readChain(store: StoreReader, namespace: string, nonce: Uint8Array): ChainPosition {
  const row = store.get(chainKey(namespace, nonce));
  if (row === undefined) return { seq: 0n, hash: zeroHash };
  const reader = new BinaryReader(row);
  return { seq: reader.u64(), hash: reader.bytes(hashBytes).slice() };
}
