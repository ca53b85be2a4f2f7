/**
 * The message format of user events. The author signs each event together with the network and the time, so an event
 * cannot be replayed in another network or later than `eventLimits.ageMsMax`. Layout: docs/reference/formats/wire.md, "Event".
 */
import {
  badFormat,
  decodeUtf8,
  encodeUtf8,
  BinaryReader,
  BinaryWriter,
} from "../../../core/codec.ts";
import { equals } from "uint8arrays/equals";
import { domainTag, type Identity, verifySignature } from "../../../core/identity.ts";
import { authorBytes, hashBytes, peerIdOf } from "../../../core/ids.ts";
import type { PeerId, ValidationResult } from "../../../core/ports.ts";
import { eventLimits } from "./limits.ts";

export type UserEvent = {
  readonly topic: string;
  readonly author: PeerId;
  readonly sentAtMs: number;
  readonly data: Uint8Array;
};

type SaltedEvent = { readonly event: UserEvent; readonly salt: Uint8Array };

const eventTag = domainTag("coterie/event");
const eventVersion = 1;
const signatureBytes = 64;
const saltBytes = 8;

/** The gossip topic that carries the events of all user topics. */
export function eventsTopic(network: Uint8Array): string {
  return `/coterie/${network.toHex()}/events`;
}

/** Why a text cannot be the topic of an event, or undefined. */
export function topicProblem(topic: string): string | undefined {
  if (topic === "" || !topic.isWellFormed() || topic.includes("\0")) {
    return "a topic must be non-empty text without U+0000";
  }
  if (encodeUtf8(topic).length > eventLimits.topicBytesMax) {
    return `a topic must be at most ${eventLimits.topicBytesMax} bytes`;
  }
  return undefined;
}

export function encodeUserEvent(
  event: { readonly topic: string; readonly data: Uint8Array; readonly sentAtMs: number },
  network: Uint8Array,
  identity: Identity,
  /** 8 bytes that make equal events different messages; see `numberedSalts`. */
  salt: Uint8Array,
): Uint8Array {
  const body = new BinaryWriter()
    .u8(eventVersion)
    .bytes(network)
    .bytes(identity.publicKey)
    .u64(BigInt(event.sentAtMs))
    .bytes(salt)
    .prefixed(encodeUtf8(event.topic))
    .prefixed(event.data)
    .finish();
  const signature = identity.sign(new BinaryWriter().bytes(eventTag).bytes(body).finish());
  return new BinaryWriter().bytes(body).bytes(signature).finish();
}

/**
 * Decodes an event and checks its signature and age. A malformed event is rejected; one from another time is ignored,
 * because the peer that relayed it cannot be blamed for its author's clock.
 */
export function verifyUserEvent(
  bytes: Uint8Array,
  network: Uint8Array,
  wallMs: number,
): SaltedEvent | { result: ValidationResult; reason: string } {
  let decoded: SaltedEvent;
  try {
    decoded = decodeUserEvent(bytes, network);
  } catch (error) {
    return { result: "reject", reason: error instanceof Error ? error.message : "undecodable" };
  }
  if (Math.abs(wallMs - decoded.event.sentAtMs) > eventLimits.ageMsMax) {
    return { result: "ignore", reason: "too old or from the future" };
  }
  return decoded;
}

function decodeUserEvent(bytes: Uint8Array, network: Uint8Array): SaltedEvent {
  const reader = new BinaryReader(bytes);
  if (reader.u8() !== eventVersion) badFormat("unknown version");
  if (!equals(reader.bytes(hashBytes), network)) badFormat("belongs to another network");
  const author = reader.bytes(authorBytes);
  const sentAtMs = Number(reader.u64());
  const salt = reader.bytes(saltBytes);
  const topic = decodeUtf8(reader.prefixed(eventLimits.topicBytesMax));
  if (topic === "") badFormat("no topic");
  const data = reader.prefixed(eventLimits.dataBytesMax);
  const body = bytes.subarray(0, reader.offset);
  const signature = reader.bytes(signatureBytes);
  reader.end();
  if (
    !verifySignature(author, new BinaryWriter().bytes(eventTag).bytes(body).finish(), signature)
  ) {
    badFormat("wrong signature");
  }
  return { event: { topic, author: peerIdOf(author), sentAtMs, data }, salt };
}
