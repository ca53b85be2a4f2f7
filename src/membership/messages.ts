/**
 * Wire formats of the failure detector; layouts in docs/reference/formats/wire.md, "Membership".
 *
 * - A member record is signed by the member itself, so any node can relay it and none can forge it. Of two records the one
 *   with the higher incarnation wins.
 * - A member update is a record, and whether the member is suspected under it. It travels by gossip and in push/pull frames.
 * - Probe frames travel on streams between two nodes: pings, indirect pings and push/pull state exchange.
 */
import { equals } from "uint8arrays/equals";
import { badFormat, BinaryReader, BinaryWriter, encodeUtf8 } from "../core/codec.ts";
import { domainTag, type Identity, verifySignature } from "../core/identity.ts";
import { authorBytes, peerIdOf } from "../core/ids.ts";
import type { PeerId } from "../core/ports.ts";
import { membershipLimits } from "./limits.ts";

export type MemberRecord = {
  readonly publicKey: Uint8Array;
  readonly peer: PeerId;
  /** Starts at 1; only the member itself increases it. */
  readonly incarnation: number;
  /** It stopped, or its machine sleeps, and it said so before. */
  readonly offline: boolean;
  readonly signature: Uint8Array;
};

type UnsignedRecord = Pick<MemberRecord, "publicKey" | "incarnation" | "offline">;

const recordTag = domainTag("coterie/life");
const signatureBytes = 64;

export function signRecord(
  { incarnation, offline }: Pick<MemberRecord, "incarnation" | "offline">,
  identity: Identity,
  network: Uint8Array,
): MemberRecord {
  const unsigned = { publicKey: identity.publicKey, incarnation, offline };
  const signature = identity.sign(signedBytes(unsigned, network));
  return { ...unsigned, peer: identity.peer, signature };
}

export function verifyRecord(record: MemberRecord, network: Uint8Array): boolean {
  return verifySignature(record.publicKey, signedBytes(record, network), record.signature);
}

function writeRecord(out: BinaryWriter, record: MemberRecord): void {
  writeUnsignedRecord(out, record);
  out.bytes(record.signature);
}

/** Does not verify the signature. Throws `BAD_FORMAT`. */
export function readRecord(reader: BinaryReader): MemberRecord {
  const publicKey = reader.bytes(authorBytes).slice();
  const incarnation = reader.varint();
  if (incarnation === 0) badFormat("incarnation 0");
  const status = reader.u8();
  if (status > 1) badFormat("unknown member status");
  const signature = reader.bytes(signatureBytes).slice();
  return { publicKey, peer: peerIdOf(publicKey), incarnation, offline: status === 1, signature };
}

function signedBytes(record: UnsignedRecord, network: Uint8Array): Uint8Array {
  const out = new BinaryWriter().bytes(recordTag).bytes(network);
  writeUnsignedRecord(out, record);
  return out.finish();
}

function writeUnsignedRecord(
  out: BinaryWriter,
  { publicKey, incarnation, offline }: UnsignedRecord,
): void {
  out.bytes(publicKey).varint(incarnation).u8(Number(offline));
}

export type MemberUpdate = {
  readonly record: MemberRecord;
  /** The member was unreachable at this incarnation; only a record with a higher one refutes that. */
  readonly suspected: boolean;
};

const updateKinds = { record: 1, suspicion: 2 } as const;

/** A message on the members topic. */
export function encodeMemberUpdate(update: MemberUpdate): Uint8Array {
  const out = new BinaryWriter();
  writeMemberUpdate(out, update);
  return out.finish();
}

/** Returns false for kinds that a later version may send. */
export function isMemberUpdate(bytes: Uint8Array): boolean {
  return bytes[0] === updateKinds.record || bytes[0] === updateKinds.suspicion;
}

/** Throws `BAD_FORMAT`. */
export function decodeMemberUpdate(bytes: Uint8Array): MemberUpdate {
  const reader = new BinaryReader(bytes);
  const update = readMemberUpdate(reader);
  reader.end();
  return update;
}

function writeMemberUpdate(out: BinaryWriter, { record, suspected }: MemberUpdate): void {
  out.u8(suspected ? updateKinds.suspicion : updateKinds.record);
  writeRecord(out, record);
}

function readMemberUpdate(reader: BinaryReader): MemberUpdate {
  const kind = reader.u8();
  if (kind !== updateKinds.record && kind !== updateKinds.suspicion) badFormat("unknown update");
  const record = readRecord(reader);
  const suspected = kind === updateKinds.suspicion;
  if (suspected && record.offline) badFormat("a suspicion of a member that is offline");
  return { record, suspected };
}

/** Buckets of the member table; see table-digests.ts. */
export const bucketCount: number = 1 + 16 + 16 ** 2 + 16 ** 3;
export type BucketDigest = readonly [bucket: number, digest: bigint];

export type ProbeFrame =
  /** The digest of the sender's member table; answered with `digests`. */
  | { readonly kind: "hello"; readonly digest: bigint }
  /** In ascending order of buckets. */
  | { readonly kind: "digests"; readonly digests: readonly BucketDigest[] }
  /** The receiver answers with `ack` at once. */
  | { readonly kind: "ping" | "ack"; readonly number: number }
  /** A ping that confirms the ack of the previous one, and so serves as the receiver's probe too. */
  | { readonly kind: "mutualPing"; readonly number: number }
  /** Asks the receiver to ping another member, given by its public key; answered with `ack` or `nack`. */
  | { readonly kind: "indirectPing"; readonly number: number; readonly target: Uint8Array }
  /** The target of an indirect ping did not answer. */
  | { readonly kind: "nack"; readonly number: number }
  /** What the sender knows about members. */
  | { readonly kind: "pushPull"; readonly updates: readonly MemberUpdate[] };

const frameKinds = {
  ping: 1,
  ack: 2,
  indirectPing: 3,
  nack: 4,
  pushPull: 5,
  digests: 6,
  mutualPing: 7,
} as const;
/** A hello is encoded as an indirect ping of a key that nobody has. */
const helloNumber = 0;
const helloPrefix = encodeUtf8("coterie/probe/hello/v1.0");
const sequenceNumberMax = 2 ** 32 - 1;

export function encodeProbeFrame(frame: ProbeFrame): Uint8Array {
  if (frame.kind === "hello") {
    const target = new BinaryWriter().bytes(helloPrefix).u64(frame.digest).finish();
    return encodeProbeFrame({ kind: "indirectPing", number: helloNumber, target });
  }
  const out = new BinaryWriter().u8(frameKinds[frame.kind]);
  if (frame.kind === "pushPull") {
    out.u8(0); // flags
    for (const update of frame.updates) writeMemberUpdate(out, update);
  } else if (frame.kind === "digests") {
    for (const [bucket, digest] of frame.digests) out.varint(bucket).u64(digest);
  } else {
    out.varint(frame.number);
    if (frame.kind === "indirectPing") out.bytes(frame.target);
  }
  return out.finish();
}

/** Splits updates into frames. */
export function pushPullFrames(updates: readonly MemberUpdate[]): ProbeFrame[] {
  const perFrame = membershipLimits.memberUpdatesPerFrameMax;
  return Array.from({ length: Math.ceil(updates.length / perFrame) }, (_, index) => ({
    kind: "pushPull",
    updates: updates.slice(index * perFrame, (index + 1) * perFrame),
  }));
}

/** Throws `BAD_FORMAT`. */
export function decodeProbeFrame(bytes: Uint8Array): ProbeFrame {
  const reader = new BinaryReader(bytes);
  const frame = readProbeFrame(reader);
  reader.end();
  return frame;
}

function readProbeFrame(reader: BinaryReader): ProbeFrame {
  switch (reader.u8()) {
    case frameKinds.ping:
      return { kind: "ping", number: readSequenceNumber(reader) };
    case frameKinds.mutualPing:
      return { kind: "mutualPing", number: readSequenceNumber(reader) };
    case frameKinds.ack:
      return { kind: "ack", number: readSequenceNumber(reader) };
    case frameKinds.nack:
      return { kind: "nack", number: readSequenceNumber(reader) };
    case frameKinds.indirectPing:
      return readIndirectPing(reader);
    case frameKinds.digests:
      return readDigests(reader);
    case frameKinds.pushPull:
      return readPushPull(reader);
    default:
      return badFormat("unknown frame kind");
  }
}

function readIndirectPing(reader: BinaryReader): ProbeFrame {
  const number = readSequenceNumber(reader);
  const target = reader.bytes(authorBytes).slice();
  const hello = new BinaryReader(target);
  const isHello = number === helloNumber && equals(hello.bytes(helloPrefix.length), helloPrefix);
  return isHello
    ? { kind: "hello", digest: hello.u64() }
    : { kind: "indirectPing", number, target };
}

function readDigests(reader: BinaryReader): ProbeFrame {
  const digests: BucketDigest[] = [];
  while (reader.remaining > 0) {
    const bucket = reader.varint();
    if (bucket >= bucketCount) badFormat("unknown bucket");
    if (bucket <= (digests.at(-1)?.[0] ?? -1)) badFormat("buckets out of order");
    digests.push([bucket, reader.u64()]);
  }
  return { kind: "digests", digests };
}

function readPushPull(reader: BinaryReader): ProbeFrame {
  if (reader.u8() !== 0) badFormat("unknown flags");
  const updates: MemberUpdate[] = [];
  while (reader.remaining > 0) {
    if (updates.length === membershipLimits.memberUpdatesPerFrameMax) badFormat("too many updates");
    updates.push(readMemberUpdate(reader));
  }
  return { kind: "pushPull", updates };
}

function readSequenceNumber(reader: BinaryReader): number {
  const value = reader.varint();
  return value <= sequenceNumberMax ? value : badFormat("sequence number out of range");
}
