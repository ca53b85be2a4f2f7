/**
 * What members ask of each other so that those behind routers can be reached. Each request is the first frame of a stream.
 * Layout: docs/reference/formats/wire.md, "Relays".
 */
import type { MessageStream } from "@libp2p/interface";
import { lpStream } from "@libp2p/utils";
import {
  badFormat,
  BinaryReader,
  BinaryWriter,
  concatBytes,
  decodeUtf8,
} from "../../core/codec.ts";
import { isPeerId } from "../../core/ids.ts";
import type { PeerId } from "../../core/ports.ts";
import { encodeFrameLength } from "../channels/frame-stream.ts";
import { netLimits } from "../limits.ts";

/** Requests to a member. */
export const relayProtocol = "/coterie/relay/1.0.0";
/** From a relay to the other end. A frame names the member that wants to connect; its bytes follow. */
export const relayedProtocol = "/coterie/relayed/1.0.0";

export type RelayQuestion =
  /** Asks to be dialled at one of these ports, at the IP from which it is connected. The answer is whether that worked. */
  | { readonly kind: "dialBack"; readonly ports: readonly number[] }
  /** Asks whether others can reach this member, and so the sender through it. */
  | { readonly kind: "canRelay" };

export type RelayRequest =
  | RelayQuestion
  /** From here on, the stream is a connection with this peer. */
  | { readonly kind: "connect"; readonly peer: PeerId };

const kinds = { dialBack: 1, canRelay: 2, connect: 3 } as const;
const peerIdBytesMax = 64;
const frameBytesMax = 128;

export function encodeRelayRequest(request: RelayRequest): Uint8Array {
  const writer = new BinaryWriter().u8(kinds[request.kind]);
  if (request.kind === "connect") return writer.prefixedText(request.peer).finish();
  if (request.kind === "dialBack") for (const port of request.ports) writer.u16(port);
  return writer.finish();
}

/** Throws `BAD_FORMAT`. */
export function decodeRelayRequest(frame: Uint8Array): RelayRequest {
  const reader = new BinaryReader(frame);
  const kind = reader.u8();
  if (kind === kinds.connect) {
    const peer = readPeer(reader);
    reader.end();
    return { kind: "connect", peer };
  }
  if (kind === kinds.dialBack) {
    const ports: number[] = [];
    while (reader.remaining > 0) ports.push(reader.u16());
    if (ports.length > netLimits.dialBackPortsMax || ports.includes(0)) badFormat("wrong ports");
    return { kind: "dialBack", ports };
  }
  if (kind !== kinds.canRelay) badFormat("unknown request");
  reader.end();
  return { kind: "canRelay" };
}

export function encodePeer(peer: PeerId): Uint8Array {
  return new BinaryWriter().prefixedText(peer).finish();
}

/** Throws `BAD_FORMAT`. */
export function decodePeer(frame: Uint8Array): PeerId {
  const reader = new BinaryReader(frame);
  const peer = readPeer(reader);
  reader.end();
  return peer;
}

function readPeer(reader: BinaryReader): PeerId {
  const peer = decodeUtf8(reader.prefixed(peerIdBytesMax));
  return isPeerId(peer) ? peer : badFormat("not a peer id");
}

/** Sends the frame at the beginning of a stream that is a connection from then on. */
export function sendFirstFrame(stream: MessageStream, frame: Uint8Array): void {
  stream.send(concatBytes(encodeFrameLength(frame.length), frame));
}

/**
 * Reads and writes the frames at the beginning of a stream; `unwrap` returns it with all later bytes. Until then it keeps all that
 * arrives, and aborts the stream after 4 MiB.
 */
export function framesOf<Stream extends MessageStream>(stream: Stream) {
  return lpStream(stream, { maxDataLength: frameBytesMax });
}
