/** Batches by any writer, honest or hostile: whatever the headers and entries say, root and signature are right. */
import { concatBytes, encodeUtf8 } from "../src/core/codec.ts";
import { type Identity, identityFromSeed, sha256 } from "../src/core/identity.ts";
import { peerIdOf } from "../src/core/ids.ts";
import type { PeerId, Random, Store } from "../src/core/ports.ts";
import { encodeValue } from "../src/core/value.ts";
import { StateWithHistory } from "../src/history/state-with-history.ts";
import { encodeBundle } from "../src/state/format/bundle.ts";
import { mergeClasses, encodeEntry, type Entry } from "../src/state/format/entry.ts";
import {
  encodeHeader,
  type Header,
  headerHash,
  leafHasher,
  signHeader,
  writerOf,
  zeroHash,
} from "../src/state/format/header.ts";
import { LeafSet, PrunedTree } from "../src/state/format/merkle.ts";
import type { SliceSize } from "../src/state/storage/slices.ts";
import { network } from "./trust.ts";
import { seededRandom } from "./seeded-random.ts";

export { network } from "./trust.ts";
/** Wall clock of the tests, in ms. */
export const wallMs = 1_800_000_000_000;

export function stampOf(ms: number, counter = 0): bigint {
  return (BigInt(ms) << 16n) | BigInt(counter);
}

/** Deriving keys would be the main cost of some property tests. */
const identities = new Map<string, Identity>();

export type TestWriter = { readonly identity: Identity; readonly nonce: Uint8Array };

export function testWriter(name: string, nonce = 1): TestWriter {
  const identity =
    identities.get(name) ?? identityFromSeed(sha256(encodeUtf8(`identity of ${name}`)));
  identities.set(name, identity);
  return { identity, nonce: new Uint8Array([0, 0, 0, 0, 0, 0, 0, nonce]) };
}

export function writerBytesOf({ identity, nonce }: TestWriter): Uint8Array {
  return concatBytes(identity.publicKey, nonce);
}

export const somePeer: PeerId = peerIdOf(testWriter("some peer").identity.publicKey);

export type BatchOptions = Partial<Omit<Header, "count" | "root" | "author" | "nonce">> & {
  readonly writer: TestWriter;
  /** An entry, or any bytes in its place. */
  readonly entries: readonly (Entry | Uint8Array)[];
  readonly count?: number;
  readonly root?: Uint8Array;
};

export type Batch = {
  readonly header: Header;
  readonly encoded: Uint8Array;
  readonly signature: Uint8Array;
  readonly hash: Uint8Array;
  readonly writer: Uint8Array;
  readonly entries: readonly Uint8Array[];
  readonly leaves: readonly Uint8Array[];
  /** The bundle with all entries, or those at `indexes` with the hashes that stand for the others. */
  bundle(indexes?: Iterable<number>): Uint8Array;
};

export function makeBatch(options: BatchOptions): Batch {
  const { writer, entries: given, ...patch } = options;
  const position = {
    network,
    namespace: "default",
    author: writer.identity.publicKey,
    nonce: writer.nonce,
    seq: 1n,
    prev: zeroHash,
    stamp: stampOf(wallMs),
    capability: new Uint8Array(0),
    ...patch,
  };
  const entries = given.map((entry) => (entry instanceof Uint8Array ? entry : encodeEntry(entry)));
  const leafHash = leafHasher(position);
  const leaves = entries.map((entry, index) => leafHash(index, entry));
  const tree = wholeTree(leaves);
  const header: Header = { count: entries.length, root: tree.root, ...position };
  const encoded = encodeHeader(header);
  const signature = signHeader(encoded, writer.identity);
  const bundle = (indexes: Iterable<number> = entries.keys()): Uint8Array => {
    const present = leafSet(entries.length, indexes);
    const chosen = [...present].map((index) => entries[index]!);
    return encodeBundle({ encoded, signature }, present, chosen, tree.prune(present));
  };
  const hash = headerHash(encoded);
  return { header, encoded, signature, hash, writer: writerOf(header), entries, leaves, bundle };
}

export function wholeTree(leaves: readonly Uint8Array[]): PrunedTree {
  return PrunedTree.build(
    LeafSet.all(leaves.length),
    (index) => leaves[index]!,
    () => zeroHash,
  );
}

export function leafSet(count: number, indexes: Iterable<number>): LeafSet {
  const set = new LeafSet(count);
  for (const index of indexes) set.add(index);
  return set;
}

/** A `register` entry; without a value it deletes. */
export function register(key: string, value?: string): Entry {
  const body =
    value === undefined ? undefined : encodeValue({ kind: "text", bytes: encodeUtf8(value) });
  return { class: mergeClasses.lastWriterWins, type: "register", key, body };
}

export type OpenOptions = {
  readonly writer?: TestWriter;
  readonly random?: Random;
  readonly origin?: string;
  readonly sweepSlice?: SliceSize;
};

export function openState(store: Store, options: OpenOptions = {}): StateWithHistory {
  const {
    writer = testWriter("here"),
    random = seededRandom(1),
    origin = "here",
    sweepSlice,
  } = options;
  return new StateWithHistory({
    store,
    identity: writer.identity,
    network,
    random,
    origin,
    ...(sweepSlice && { sweepSlice }),
  });
}

/** Everything in the store as hexadecimal, for comparing before and after. */
export function dump(store: Store): string[] {
  const rows = store.range({ from: Uint8Array.of(0), to: Uint8Array.of(0xff) });
  return [...rows].map(({ key, value }) => `${key.toHex()} ${value.toHex()}`);
}
