/**
 * Gossip topics and messages; layouts in docs/reference/formats/wire.md, "Gossip".
 *
 * A small batch is sent as a whole bundle. For a larger one only an IHAVE
 * message is sent, with the signed header and the hash of the body, and receivers request the body from a peer that sent
 * them the IHAVE. (Gossipsub's own IHAVE and IWANT work on whole messages and only repair losses.)
 */
import { badFormat, concatBytes, BinaryReader, BinaryWriter } from "../core/codec.ts";
import { hashBytes } from "../core/ids.ts";
import { limits } from "../core/limits.ts";

/** Topic for batches. There is one for all namespaces, so their number costs no mesh connections. */
export function stateTopic(network: Uint8Array): string {
  return `/coterie/${network.toHex()}/state`;
}

/** Topic for member updates. */
export function membersTopic(network: Uint8Array): string {
  return `/coterie/${network.toHex()}/members`;
}

const messageKinds = { bundle: 1, batchAnnouncement: 2 } as const;

/** Returns undefined if the bundle is too large for a gossip message. */
export function encodeBundleMessage(bundle: Uint8Array): Uint8Array | undefined {
  if (bundle.length + 1 > limits.gossipMessageBytesMax) return undefined;
  return concatBytes(Uint8Array.of(messageKinds.bundle), bundle);
}

/** Returns undefined for other kinds of messages. */
export function decodeBundleMessage(data: Uint8Array): Uint8Array | undefined {
  return data[0] === messageKinds.bundle ? data.subarray(1) : undefined;
}

export type BatchAnnouncement = {
  /** Header and signature of the batch. */
  readonly head: Uint8Array;
  /** Size of the body in bytes. */
  readonly size: number;
  /** SHA-256 of the body. */
  readonly hash: Uint8Array;
};

export function encodeBatchAnnouncement({ head, size, hash }: BatchAnnouncement): Uint8Array {
  return new BinaryWriter()
    .u8(messageKinds.batchAnnouncement)
    .prefixed(head)
    .varint(size)
    .bytes(hash)
    .finish();
}

export function isBatchAnnouncement(data: Uint8Array): boolean {
  return data[0] === messageKinds.batchAnnouncement;
}

/** Throws `BAD_FORMAT`. */
export function decodeBatchAnnouncement(data: Uint8Array): BatchAnnouncement {
  const reader = new BinaryReader(data);
  reader.u8();
  const head = reader.prefixed(limits.gossipMessageBytesMax);
  const size = reader.varint();
  const hash = reader.bytes(hashBytes);
  reader.end();
  return { head, size, hash };
}

/** Reads a request for a body, which is the body's hash. Throws `BAD_FORMAT`. */
export function decodeBodyRequest(frame: Uint8Array): Uint8Array {
  return frame.length === hashBytes ? frame : badFormat("not the hash of a body");
}

export type BodyResponse =
  | { readonly kind: "unavailable" }
  | { readonly kind: "chunk"; readonly bytes: Uint8Array; readonly isLast: boolean };

const responseKinds = { unavailable: 0, chunk: 1, lastChunk: 2 } as const;
const chunkBytesMax = limits.syncFrameBytesMax - 1;

/** Frames that answer a body request; `body` is undefined if it is unavailable. */
export function encodeBodyResponse(body: Uint8Array | undefined): Uint8Array[] {
  if (body === undefined) return [Uint8Array.of(responseKinds.unavailable)];
  const frames: Uint8Array[] = [];
  for (let at = 0; at === 0 || at < body.length; at += chunkBytesMax) {
    const isLast = at + chunkBytesMax >= body.length;
    const kind = isLast ? responseKinds.lastChunk : responseKinds.chunk;
    frames.push(concatBytes(Uint8Array.of(kind), body.subarray(at, at + chunkBytesMax)));
  }
  return frames;
}

/** Throws `BAD_FORMAT`. */
export function decodeBodyResponse(frame: Uint8Array): BodyResponse {
  const bytes = frame.subarray(1);
  if (frame[0] === responseKinds.unavailable && bytes.length === 0) return { kind: "unavailable" };
  if (frame[0] === responseKinds.chunk && bytes.length === chunkBytesMax) {
    return { kind: "chunk", bytes, isLast: false };
  }
  if (frame[0] === responseKinds.lastChunk) return { kind: "chunk", bytes, isLast: true };
  return badFormat("not a response to a body request");
}
