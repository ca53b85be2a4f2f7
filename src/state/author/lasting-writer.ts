/**
 * The *lasting writer* is the writer id that a store keeps from one start to the next. It belongs to the store's place, which is its
 * machine, path and file. A store that is found anywhere else may be a copy whose original still writes, so it takes a new nonce.
 */
import { BinaryReader, concatBytes, decodeUtf8, encodeUtf8 } from "../../core/codec.ts";
import { equals } from "uint8arrays/equals";
import { nonceBytes } from "../../core/ids.ts";
import type { Random, Store, StoreReader, StoreWriter } from "../../core/ports.ts";
import type { StateDeps } from "../state-deps.ts";
import { metaKeys, putWithNext } from "../storage/metadata.ts";
import { LocalWriter } from "../storage/writer.ts";

export type LastingWriter = {
  readonly own: LocalWriter;
  /** The writer id that an earlier process used; undefined if the store is new or was repaired. */
  readonly inherited: Uint8Array | undefined;
};

type Location = Pick<StateDeps, "origin" | "inode" | "place" | "keepsSchema">;

/** This many of the first and of the latest nonces are kept. A voter is tied to one of each, see features/data/council/voting/local-voters.ts. */
const noncesPerEnd = 16;

export function openLastingWriter(
  deps: Location & Pick<StateDeps, "store" | "random" | "identity">,
): LastingWriter {
  const { store, random, place, keepsSchema } = deps;
  const author = deps.identity.publicKey;
  const nonceBefore = store.get(metaKeys.writer);
  const inherited = nonceBefore && concatBytes(author, nonceBefore);
  const nonce = openWriterNonce(store, random, deps);
  if (place !== undefined && !keepsSchema && place.text !== readText(store, metaKeys.place))
    putWithNext(store, metaKeys.place, encodeUtf8(place.text));
  return { own: new LocalWriter(author, nonce), inherited };
}

/** Returns the nonce of this node's writer. A store that is new or was moved gets a new one, since it may be a copy. */
function openWriterNonce(store: Store, random: Random, location: Location): Uint8Array {
  const origin = encodeUtf8(location.origin);
  // a check writes no row of the current schema, and leaves the comparison to the next start
  const inode =
    location.inode === undefined || location.keepsSchema ? undefined : encodeUtf8(location.inode);
  const before = store.get(metaKeys.origin);
  const inodeBefore = store.get(metaKeys.inode);
  const nonce = store.get(metaKeys.writer);
  const isReplaced =
    inode !== undefined && inodeBefore !== undefined && !equals(inodeBefore, inode);
  if (before !== undefined && nonce !== undefined && equals(before, origin) && !isReplaced) {
    if (inode !== undefined && inodeBefore === undefined) putWithNext(store, metaKeys.inode, inode);
    return nonce.slice();
  }
  const newNonce = random.bytes(nonceBytes);
  const isInPlace =
    before !== undefined &&
    !isReplaced &&
    location.place?.isSameAs(decodeUtf8(before), readText(store, metaKeys.place));
  store.transaction((tx) => {
    if (isInPlace) putNonceInPlace(tx, newNonce);
    else tx.put(metaKeys.writer, newNonce);
    tx.put(metaKeys.origin, origin);
    if (inode !== undefined) tx.put(metaKeys.inode, inode);
    else if (inodeBefore !== undefined) tx.remove(metaKeys.inode);
  });
  return newNonce;
}

/** Replaces the writer's nonce and keeps the store's votes in councils. Any other change of the nonce ends them. */
export function putNonceInPlace(tx: StoreWriter, nonce: Uint8Array): void {
  const nonces = [nonce, ...noncesInPlace(tx)];
  if (nonces.length > 2 * noncesPerEnd) nonces.splice(noncesPerEnd, 1);
  tx.put(metaKeys.noncesInPlace, concatBytes(...nonces));
  tx.put(metaKeys.writer, nonce);
}

/** Returns the nonce of this node's writer, and then those that it has replaced while the store stayed in its place. */
export function noncesInPlace(store: StoreReader): Uint8Array[] {
  const current = store.get(metaKeys.writer)?.slice();
  const reader = new BinaryReader(store.get(metaKeys.noncesInPlace)?.slice() ?? new Uint8Array());
  const nonces: Uint8Array[] = [];
  while (reader.remaining > 0) nonces.push(reader.bytes(nonceBytes));
  if (current === undefined) return [];
  // Any other change of the nonce, also by an earlier release, outdates the list.
  return nonces.length > 0 && equals(nonces[0]!, current) ? nonces : [current];
}

function readText(store: StoreReader, key: Uint8Array): string | undefined {
  const row = store.get(key);
  return row && decodeUtf8(row);
}
