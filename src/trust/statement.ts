/**
 * Signed statements about who belongs to a network. Layout: docs/reference/formats/state.md, "Roster".
 *
 *  - A *grant* gives a key a rank and tags.
 *  - A *removal* takes all ranks below its issuer's from a key.
 *  - An *invitation* lets admins grant a rank to those who know its secret key.
 *
 * Each statement contains the grant of its issuer, and so on up to the root key, from which the network id derives. So its
 * bytes alone prove that the issuer once had the rank; whether it still has is up to roster.ts.
 */
import { equals } from "uint8arrays/equals";
import {
  badFormat,
  BinaryReader,
  BinaryWriter,
  bytesKey,
  concatBytes,
  decodeUtf8,
  encodeUtf8,
} from "../core/codec.ts";
import { domainTag, type Identity, sha256, verifySignature } from "../core/identity.ts";
import { authorBytes, hashBytes } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { type Tags, validTags } from "../core/tags.ts";
import { networkIdOf, networkNonceBytes, type NetworkOrigin } from "../core/network.ts";
import QuickLRU from "quick-lru";
import { trustLimits } from "./limits.ts";

/** A statement affects only ranks below its issuer's. The root key is no member. */
export const ranks = { member: 1, admin: 2, owner: 3, root: 4 } as const;
export type Rank = (typeof ranks)[keyof typeof ranks];
export type RankName = Exclude<keyof typeof ranks, "root">;

export function rankName(rank: Rank): RankName {
  return (["member", "admin", "owner"] as const)[rank - 1] ?? "owner";
}

type Signed = {
  /** Raw public keys. */
  readonly issuer: Uint8Array;
  readonly subject: Uint8Array;
  /** The rank with which the issuer signed. */
  readonly issuerRank: Rank;
  /** The grant of the issuer, which the statement contains; undefined for the root key. */
  readonly issuerGrant: Grant | undefined;
  readonly signedAtMs: number;
  readonly encoded: Uint8Array;
  readonly hash: Uint8Array;
};

export type Grant = Signed & {
  readonly kind: "grant";
  readonly rank: Rank;
  readonly tags: Tags;
  /** Hashes of removals of the subject that no longer apply. */
  readonly overrides: readonly Uint8Array[];
  /** Public key of the invitation that the subject used. */
  readonly invitation: Uint8Array | undefined;
};

export type Removal = Signed & {
  readonly kind: "removal";
  /** Hashes of the statements of the subject that stay in force. */
  readonly keeps: readonly Uint8Array[];
};

/** Its subject is the public key whose secret key is in the ticket. */
export type Invitation = Signed & {
  readonly kind: "invitation";
  readonly rank: Rank;
  readonly tags: Tags;
  /** Number of keys that may use it. */
  readonly uses: number;
  readonly expiresAtMs: number;
};

export type Statement = Grant | Removal | Invitation;

/** Signs statements. `proof` shows its rank: the origin of the network for the root key, otherwise a grant. */
export type Issuer = {
  readonly identity: Pick<Identity, "publicKey" | "sign">;
  readonly proof: NetworkOrigin | Grant;
};

export type GrantFields = Pick<Grant, "subject" | "rank" | "signedAtMs"> &
  Partial<Pick<Grant, "tags" | "overrides" | "invitation">>;
export type RemovalFields = Pick<Removal, "subject" | "signedAtMs" | "keeps">;
export type InvitationFields = Pick<
  Invitation,
  "subject" | "rank" | "signedAtMs" | "tags" | "uses" | "expiresAtMs"
>;

const version = 1;
const signatureBytes = 64;
const kinds = { grant: 1, removal: 2, invitation: 3 } as const;
const tag = domainTag("coterie/statement");

/** Throws `BAD_FORMAT` if the issuer's rank is not above the granted one. */
export function signGrant(issuer: Issuer, fields: GrantFields): Grant {
  const { tags = {}, overrides = [], invitation } = fields;
  const out = begin(issuer, kinds.grant, fields).u8(fields.rank);
  writeTags(out, tags);
  writeHashes(out, overrides);
  out.prefixed(invitation ?? new Uint8Array(0));
  return finish(issuer, out) as Grant;
}

export function signRemoval(issuer: Issuer, fields: RemovalFields): Removal {
  const out = begin(issuer, kinds.removal, fields);
  writeHashes(out, fields.keeps);
  return finish(issuer, out) as Removal;
}

/** Throws `BAD_FORMAT` if the issuer's rank is not above the granted one. */
export function signInvitation(issuer: Issuer, fields: InvitationFields): Invitation {
  const out = begin(issuer, kinds.invitation, fields).u8(fields.rank);
  writeTags(out, fields.tags);
  out.varint(fields.uses).u48(fields.expiresAtMs);
  return finish(issuer, out) as Invitation;
}

function begin(
  { proof }: Issuer,
  kind: number,
  { subject, signedAtMs }: Pick<Signed, "subject" | "signedAtMs">,
): BinaryWriter {
  const out = new BinaryWriter().u8(version).u8(kind);
  if ("encoded" in proof) out.prefixed(proof.encoded);
  else out.prefixed(concatBytes(proof.rootPublicKey, proof.nonce));
  return out.u48(signedAtMs).bytes(subject);
}

/** Decodes what it signed, so that no node can sign what others would refuse. */
function finish({ identity, proof }: Issuer, out: BinaryWriter): Statement {
  const body = out.finish();
  const encoded = concatBytes(body, identity.sign(concatBytes(tag, body)));
  return decodeStatement(encoded, networkOf(proof));
}

function networkOf(proof: Issuer["proof"]): Uint8Array {
  return networkIdOf("encoded" in proof ? originOf(proof) : proof);
}

/** Returns the origin of the network, which every statement contains. */
export function originOf(statement: Statement): NetworkOrigin {
  const [root = statement] = [...withIssuers(statement)].toReversed();
  const reader = new BinaryReader(root.encoded);
  reader.skip(2);
  return readOrigin(reader.prefixed(originBytes));
}

/** Issuers' grants recur in all of their statements. */
const verifiedGrants = new QuickLRU<string, Grant>({ maxSize: trustLimits.grantsCached });

/**
 * Verifies all signatures up to the root key of the network. Throws `BAD_FORMAT`. `isVerified` skips the signature of the
 * statement itself, for those that this node accepted before.
 */
export function decodeStatement(
  bytes: Uint8Array,
  network: Uint8Array,
  { isVerified = false } = {},
): Statement {
  const reader = new BinaryReader(bytes);
  if (reader.u8() !== version) badFormat("a statement of another version");
  const kind = reader.u8();
  const issuer = readIssuer(reader.prefixed(trustLimits.grantBytesMax), network);
  const signedAtMs = reader.u48();
  const subject = reader.bytes(authorBytes).slice();
  const read = readers[kind] ?? badFormat("a statement of unknown kind");
  const fields = read(reader, issuer.issuerRank);
  const body = bytes.subarray(0, reader.offset);
  const signature = reader.bytes(signatureBytes);
  reader.end();
  if (!isVerified && !verifySignature(issuer.issuer, concatBytes(tag, body), signature)) {
    badFormat("a statement with a wrong signature");
  }
  const encoded = bytes.slice();
  return { ...fields, ...issuer, subject, signedAtMs, encoded, hash: statementHash(encoded) };
}

const originBytes = authorBytes + networkNonceBytes;

function readOrigin(bytes: Uint8Array): NetworkOrigin {
  return { rootPublicKey: bytes.slice(0, authorBytes), nonce: bytes.slice(authorBytes) };
}

function readIssuer(
  proof: Uint8Array,
  network: Uint8Array,
): Pick<Signed, "issuer" | "issuerRank" | "issuerGrant"> {
  if (proof.length === originBytes) {
    const origin = readOrigin(proof);
    if (!equals(networkIdOf(origin), network)) badFormat("a statement of another network");
    return { issuer: origin.rootPublicKey, issuerRank: ranks.root, issuerGrant: undefined };
  }
  const grant = decodeGrant(proof, network);
  if (grant.rank === ranks.member) badFormat("a statement by a member without a higher rank");
  return { issuer: grant.subject, issuerRank: grant.rank, issuerGrant: grant };
}

/** Like `decodeStatement`, for grants only; remembers those that it verified. */
export function decodeGrant(bytes: Uint8Array, network: Uint8Array): Grant {
  const name = bytesKey(network) + bytesKey(statementHash(bytes));
  const known = verifiedGrants.get(name);
  if (known !== undefined) return known;
  if (bytes.length > trustLimits.grantBytesMax) badFormat("a grant over the limit");
  const statement = decodeStatement(bytes, network);
  if (statement.kind !== "grant") badFormat("not a grant");
  verifiedGrants.set(name, statement);
  return statement;
}

export function statementHash(encoded: Uint8Array): Uint8Array {
  return sha256(concatBytes(tag, encoded)).slice();
}

/** Yields a statement and the grants that it contains. */
export function* withIssuers(statement: Statement): Generator<Statement> {
  let next: Statement | undefined = statement;
  while (next !== undefined) {
    yield next;
    next = next.issuerGrant;
  }
}

type Fields =
  | Pick<Grant, "kind" | "rank" | "tags" | "overrides" | "invitation">
  | Pick<Removal, "kind" | "keeps">
  | Pick<Invitation, "kind" | "rank" | "tags" | "uses" | "expiresAtMs">;

const readers: Readonly<Record<number, (reader: BinaryReader, issuerRank: Rank) => Fields>> = {
  [kinds.grant]: (reader, issuerRank) => {
    const rank = readRank(reader, issuerRank);
    const tags = readTags(reader);
    const overrides = readHashes(reader, limits.grantOverridesMax);
    const invitation = reader.prefixed(authorBytes);
    if (invitation.length % authorBytes !== 0) badFormat("the key of an invitation has 32 bytes");
    return {
      kind: "grant",
      rank,
      tags,
      overrides,
      invitation: invitation.length === 0 ? undefined : invitation.slice(),
    };
  },
  [kinds.removal]: (reader) => {
    return { kind: "removal", keeps: readHashes(reader, limits.removalKeepsMax) };
  },
  [kinds.invitation]: (reader, issuerRank) => {
    const rank = readRank(reader, issuerRank);
    const tags = readTags(reader);
    const uses = reader.varint();
    if (uses === 0) badFormat("an invitation without uses");
    return { kind: "invitation", rank, tags, uses, expiresAtMs: reader.u48() };
  },
};

function readRank(reader: BinaryReader, issuerRank: Rank): Rank {
  const rank = reader.u8();
  if (rank !== ranks.member && rank !== ranks.admin && rank !== ranks.owner) {
    return badFormat("unknown rank");
  }
  return rank < issuerRank ? rank : badFormat("a rank that is not below its issuer's");
}

function writeTags(out: BinaryWriter, tags: Tags): void {
  const names = Object.keys(tags).toSorted();
  const list = new BinaryWriter();
  for (const name of names) {
    list.prefixed(encodeUtf8(name)).prefixed(encodeUtf8(tags[name]!));
  }
  out.prefixed(list.finish());
}

function readTags(reader: BinaryReader): Tags {
  const list = new BinaryReader(reader.prefixed(trustLimits.grantTagsBytesMax));
  const tags: Record<string, string> = {};
  const names: string[] = [];
  while (list.remaining > 0) {
    const name = decodeUtf8(list.prefixed(limits.tagNameBytesMax));
    names.push(name);
    tags[name] = decodeUtf8(list.prefixed(limits.tagValueBytesMax));
  }
  // also refuses duplicates, invalid names and too many tags
  const valid = Object.keys(validTags(tags));
  if (names.length !== valid.length || names.some((name, index) => name !== valid[index])) {
    badFormat("invalid tags");
  }
  return tags;
}

/** Writes hashes in ascending order, so that equal sets have equal bytes. */
function writeHashes(out: BinaryWriter, hashes: readonly Uint8Array[]): void {
  const sorted = [...new Map(hashes.map((hash) => [bytesKey(hash), hash]))].toSorted(([a], [b]) =>
    a < b ? -1 : 1,
  );
  out.varint(sorted.length);
  for (const [, hash] of sorted) out.bytes(hash);
}

function readHashes(reader: BinaryReader, max: number): Uint8Array[] {
  const count = reader.varint();
  if (count > max) badFormat("too many hashes in a statement");
  const hashes: Uint8Array[] = [];
  let before = "";
  for (let index = 0; index < count; index++) {
    const hash = reader.bytes(hashBytes).slice();
    if (bytesKey(hash) <= before) badFormat("hashes not in ascending order");
    before = bytesKey(hash);
    hashes.push(hash);
  }
  return hashes;
}
