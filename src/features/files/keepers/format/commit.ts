/** The part of a commit that a keeper can read. Layout: docs/reference/formats/keepers.md. */
import { BinaryReader, BinaryWriter, concatBytes, encodeUtf8 } from "../../../../core/codec.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { fromHex } from "../../../../core/hex.ts";
import { domainTag, type Identity, sha256, verifySignature } from "../../../../core/identity.ts";
import { authorBytes, hashBytes, peerIdOf, publicKeyOf } from "../../../../core/ids.ts";
import type { PeerId } from "../../../../core/ports.ts";
import type { ScopeId } from "../../../../private-namespaces/genesis.ts";
import type { Policy } from "../../../../private-namespaces/policy.ts";
import { signatureBytes } from "../../../../state/format/header.ts";

const version = 1;
const tag = domainTag("coterie/keeper/commit");

/** The `previous` of a log's first commit. */
export const noHash = "00".repeat(hashBytes);

/** Names an object, a commit or a block. */
export const idOf = (bytes: Uint8Array): string => sha256(bytes).toHex();

/** A commit is valid in only one log. */
export type Place = { readonly scope: ScopeId; readonly keeper: PeerId };

export type Commit = {
  readonly number: number;
  readonly previous: string;
  /** A checkpoint replaces all earlier commits, and all objects that it does not name. */
  readonly isCheckpoint: boolean;
  readonly audience: string;
  /** Objects with blocks of files, and objects with records that the commit has no room for. */
  readonly packs: readonly string[];
  readonly segments: readonly string[];
  /** An age file with records. */
  readonly sealed: Uint8Array;
};

export type SignedCommit = Commit & { readonly signer: PeerId };

/** The members that commits are sealed to. A keeper is never among them, whatever the rules say. */
export function readersOf(policy: Policy): PeerId[] {
  const keepers = policy.keepers();
  return policy
    .members()
    .filter((peer) => policy.accessOf(peer) !== "none" && !keepers.includes(peer));
}

/** Changes when any member's access does, and when the keeper's copy is discarded. */
export function audienceOf(policy: Policy, keeper: PeerId): string {
  const readers = readersOf(policy).map((peer) => `${peer} ${policy.accessOf(peer)}`);
  return idOf(encodeUtf8([policy.keeperRemovedAt(keeper), ...readers].join("\n")));
}

function signedBytes({ scope, keeper }: Place, body: Uint8Array): Uint8Array {
  return concatBytes(tag, fromHex(scope), publicKeyOf(keeper), sha256(body));
}

export function writeIds(out: BinaryWriter, ids: readonly string[]): BinaryWriter {
  out.u32(ids.length);
  for (const id of ids) out.bytes(fromHex(id));
  return out;
}

export const readId = (reader: BinaryReader): string => reader.bytes(hashBytes).toHex();

export function readIds(reader: BinaryReader): string[] {
  const ids: string[] = [];
  for (let left = reader.u32(); left > 0; left--) ids.push(readId(reader));
  return ids;
}

export function encodeCommit(identity: Identity, place: Place, commit: Commit): Uint8Array {
  const out = new BinaryWriter().u8(version).u48(commit.number).bytes(fromHex(commit.previous));
  out.u8(Number(commit.isCheckpoint)).bytes(fromHex(commit.audience));
  const body = writeIds(writeIds(out, commit.packs), commit.segments).bytes(commit.sealed).finish();
  return concatBytes(identity.publicKey, identity.sign(signedBytes(place, body)), body);
}

/** A later release has written it. Its log must be left alone, where a damaged one gets replaced. */
export type LaterCommit = { readonly signer: PeerId; readonly laterVersion: number };

/** Returns undefined if the commit is damaged, or was made for another place. */
export function decodeCommit(
  place: Place,
  bytes: Uint8Array,
): SignedCommit | LaterCommit | undefined {
  try {
    const reader = new BinaryReader(bytes);
    const [key, signature] = [reader.bytes(authorBytes), reader.bytes(signatureBytes)];
    const body = bytes.subarray(reader.offset);
    if (!verifySignature(key, signedBytes(place, body), signature)) return undefined;
    const [signer, found] = [peerIdOf(key), reader.u8()];
    if (found !== version) return { signer, laterVersion: found };
    return {
      signer,
      number: reader.u48(),
      previous: readId(reader),
      isCheckpoint: reader.u8() === 1,
      audience: readId(reader),
      packs: readIds(reader),
      segments: readIds(reader),
      sealed: reader.bytes(reader.remaining),
    };
  } catch (error) {
    if (error instanceof CoterieError && error.code === "BAD_FORMAT") return undefined;
    throw error;
  }
}
