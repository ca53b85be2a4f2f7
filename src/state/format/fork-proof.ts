/**
 * Records about forked writers in namespace `sys`. Layout: docs/reference/formats/state.md, "Forks".
 *
 * A fork proof has two signed headers of one writer with the same sequence number or timestamp. Its key contains the writer,
 * and only valid proofs are accepted under such a key, so nobody can overwrite or delete it.
 *
 * A retirement says that a writer forked and will not be used any more. Only its author can write it. It shows that the fork
 * was a copied or restored data directory, not an attack.
 */
import {
  badFormat,
  bytesKey,
  compareBytes,
  concatBytes,
  encodeUtf8,
  BinaryReader,
  BinaryWriter,
} from "../../core/codec.ts";
import { fromHex } from "../../core/hex.ts";
import { equals } from "uint8arrays/equals";
import { CoterieError } from "../../core/errors.ts";
import {
  authorBytes,
  isPeerId,
  nonceBytes,
  peerIdOf,
  publicKeyOf,
  writerBytes,
} from "../../core/ids.ts";
import type { PeerId } from "../../core/ports.ts";
import { decodeValue, encodeValue } from "../../core/value.ts";
import { mergeClasses, type Entry } from "./entry.ts";
import {
  decodeHeader,
  type Header,
  headerBytesMax,
  headerHash,
  signatureBytes,
  verifyHeader,
  writerOf,
} from "./header.ts";

export type EncodedHeader = { readonly encoded: Uint8Array; readonly signature: Uint8Array };

const forkKeyPrefix = "forks/";
const registerType = "register";

export function forkProofKey(writer: Uint8Array): string {
  return forkKeyPrefix + writer.toHex();
}

/** Returns the prefix of the keys of all proofs, or of those against one author. */
export function forkProofKeyPrefix(author: Uint8Array = new Uint8Array(0)): string {
  return forkKeyPrefix + author.toHex();
}

/** Returns the writer in the key of a fork proof; undefined for other keys. */
export function parseForkProofKey(key: string): Uint8Array | undefined {
  const hex = key.slice(forkKeyPrefix.length);
  const isOne = key.startsWith(forkKeyPrefix) && /^[0-9a-f]+$/.test(hex);
  return isOne && hex.length === 2 * writerBytes ? fromHex(hex) : undefined;
}

export function authorOfWriter(writer: Uint8Array): Uint8Array {
  return writer.subarray(0, authorBytes);
}

/** Sorts the headers by hash, so that every node writes the same proof. */
export function forkProofEntry(
  writer: Uint8Array,
  pair: readonly [EncodedHeader, EncodedHeader],
): Entry {
  const out = new BinaryWriter();
  const ordered = pair.toSorted((a, b) =>
    compareBytes(headerHash(a.encoded), headerHash(b.encoded)),
  );
  for (const { encoded, signature } of ordered) out.prefixed(encoded).bytes(signature);
  const body = encodeValue({ kind: "bytes", bytes: out.finish() });
  return {
    class: mergeClasses.lastWriterWins,
    type: registerType,
    key: forkProofKey(writer),
    body,
  };
}

/** Returns why an entry of `sys` is not a valid fork proof, if its key is that of one. */
export function forkProofProblem(network: Uint8Array, entry: Entry): string | undefined {
  if (!entry.key.startsWith(forkKeyPrefix)) return undefined;
  const writer = parseForkProofKey(entry.key);
  if (writer === undefined) return "not the key of a fork's proof";
  const isRegister = entry.class === mergeClasses.lastWriterWins && entry.type === registerType;
  if (!isRegister || entry.body === undefined) return "not a proof of a fork";
  try {
    const headers = decodeForkProof(entry.body).map(({ header, hash, encoded, signature }) => {
      const isWriters = equals(writerOf(header), writer) && equals(header.network, network);
      if (!isWriters) badFormat("a fork's proof with another writer's header");
      if (!verifyHeader(encoded, header.author, signature)) badFormat("a fork's proof not signed");
      return { header, hash };
    });
    return isFork(headers) ? undefined : "two headers that prove no fork";
  } catch (error) {
    if (error instanceof CoterieError && error.code === "BAD_FORMAT") return error.message;
    throw error;
  }
}

/** @internal Returns the earlier header's timestamp in a valid proof. After a rollback, that is the forgotten write. */
export function earlierStampInProof(body: Uint8Array): bigint {
  return decodeForkProof(body)
    .map(({ header }) => header.stamp)
    .reduce((a, b) => (a < b ? a : b));
}

type ForkProofHeader = EncodedHeader & {
  readonly header: Header;
  readonly hash: Uint8Array;
};

/** Returns the two headers of a proof. Throws `BAD_FORMAT`. */
function decodeForkProof(body: Uint8Array): readonly ForkProofHeader[] {
  const { kind, bytes } = decodeValue(body);
  if (kind !== "bytes" || body[0] !== 0) badFormat("a fork's proof is bytes");
  const reader = new BinaryReader(bytes);
  const headers = [0, 1].map(() => {
    const encoded = reader.prefixed(headerBytesMax);
    const signature = reader.bytes(signatureBytes);
    return { encoded, signature, header: decodeHeader(encoded), hash: headerHash(encoded) };
  });
  reader.end();
  return headers;
}

function isFork([a, b]: readonly Pick<ForkProofHeader, "header" | "hash">[]): boolean {
  if (a === undefined || b === undefined || compareBytes(a.hash, b.hash) >= 0) return false;
  const isSamePosition = a.header.seq === b.header.seq || a.header.stamp === b.header.stamp;
  return isSamePosition && a.header.namespace === b.header.namespace;
}

export function retiredWriterKey(writer: Uint8Array): string {
  const author = authorOfWriter(writer);
  const nonce = writer.subarray(author.length);
  return `members/${peerIdOf(author)}/closed/${nonce.toHex()}`;
}

/** Returns the writer in the key of a retirement; undefined for other keys. */
export function parseRetiredWriterKey(key: string): Uint8Array | undefined {
  const [, peer = "", nonce = ""] = /^members\/([^/]+)\/closed\/([0-9a-f]+)$/.exec(key) ?? [];
  if (nonce.length !== 2 * nonceBytes || !isPeerId(peer)) return undefined;
  return concatBytes(publicKeyOf(peer), fromHex(nonce));
}

export function retiredWriterEntry(writer: Uint8Array): Entry {
  const body = encodeValue({ kind: "json", bytes: encodeUtf8('{"forked":true}') });
  return {
    class: mergeClasses.lastWriterWins,
    type: "register",
    key: retiredWriterKey(writer),
    body,
  };
}

/**
 * `forked`: the member retired a writer, as a cloned node does, and every writer that a proof names.
 * `equivocator`: a proof names a writer that the member has not retired.
 */
export type ForkStatus = "forked" | "equivocator";

/** Returns the member that a proof or a retirement is about, from its key in `sys`; undefined for other keys. */
export function memberFromForkKey(key: string): PeerId | undefined {
  const writer = parseForkProofKey(key) ?? parseRetiredWriterKey(key);
  return writer === undefined ? undefined : peerOfWriter(writer);
}

/** Fork status by member, from the keys of proofs and retirements in `sys`. */
export function forksByMember(keys: Iterable<string>): Map<PeerId, ForkStatus> {
  const closed = new Set<string>();
  const forked: Uint8Array[] = [];
  const forks = new Map<PeerId, ForkStatus>();
  for (const key of keys) {
    const proven = parseForkProofKey(key);
    if (proven !== undefined) forked.push(proven);
    const writer = parseRetiredWriterKey(key);
    if (writer === undefined) continue;
    closed.add(bytesKey(writer));
    forks.set(peerOfWriter(writer), "forked");
  }
  for (const writer of forked) {
    if (!closed.has(bytesKey(writer))) forks.set(peerOfWriter(writer), "equivocator");
  }
  return forks;
}

function peerOfWriter(writer: Uint8Array): PeerId {
  return peerIdOf(authorOfWriter(writer));
}
