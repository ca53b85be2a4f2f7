/**
 * The handshake of the bulk transport, on a stream of `/coterie/bulk/1.0.0`. The client names the purpose of the channel
 * and the IPs at which it reaches the server. The server answers with a port and a pre-shared key for a TLS socket, with
 * the stream itself, or with a refusal. Layout: docs/reference/formats/wire.md, "Bulk transport". A frame is its length (u16) and its body.
 */
import { isIP } from "node:net";
import {
  badFormat,
  concatBytes,
  decodeUtf8,
  BinaryReader,
  BinaryWriter,
} from "../../core/codec.ts";
import { fromHex } from "../../core/hex.ts";
import type { Clock, PeerId, Random } from "../../core/ports.ts";
import { netLimits } from "../limits.ts";
import type { ByteQueue } from "./byte-queue.ts";

export const bulkProtocol = "/coterie/bulk/1.0.0";
const pskIdentityBytes = 16;
const pskBytes = 32;
const bulkVersion = 1;
/** The longest IPv6 address in text, with an IPv4 tail. */
const hostBytesMax = 45;

export type BulkRequest = {
  readonly purpose: string;
  /** IPs of the server as text, the most likely first; empty if the client wants no socket. */
  readonly hosts: readonly string[];
};

/** A pre-shared key of TLS 1.3 and the identity that names it in the handshake (RFC 8446, section 4.2.11). */
export type PresharedKey = {
  /** Hexadecimal. */
  readonly identity: string;
  readonly key: Uint8Array;
};

export type BulkResponse =
  | {
      readonly kind: "socket";
      /** Index into the hosts of the request. */
      readonly host: number;
      readonly port: number;
      readonly psk: PresharedKey;
    }
  /** From here on, this stream is the channel. */
  | { readonly kind: "stream" }
  | { readonly kind: "refused"; readonly code: "REFUSED" | "OVERLOADED" };

/** Sent when the client could not connect to the offered socket: this stream becomes the channel. */
export const fallBackFrame = Uint8Array.of(0, 1, 1);
const frameBodyBytesMax = 512;

const responseKinds = { socket: 1, stream: 2, refused: 3 } as const;
const refusalCodes = ["REFUSED", "OVERLOADED"] as const;

export function encodeBulkRequest({ purpose, hosts }: BulkRequest): Uint8Array {
  const body = new BinaryWriter().u8(bulkVersion).prefixedText(purpose).u8(hosts.length);
  for (const host of hosts) body.prefixedText(host);
  return encodeBulkFrame(body.finish());
}

/** Throws `BAD_FORMAT`. */
export function decodeBulkRequest(body: Uint8Array): BulkRequest {
  const reader = new BinaryReader(body);
  if (reader.u8() !== bulkVersion) badFormat("unknown version of the bulk transport");
  const purpose = decodeUtf8(reader.prefixed(netLimits.bulkPurposeBytesMax));
  const count = reader.u8();
  if (count > netLimits.bulkHostsMax) badFormat("too many hosts");
  const hosts = Array.from({ length: count }, () => readHost(reader));
  reader.end();
  return { purpose, hosts };
}

export function encodeBulkResponse(response: BulkResponse): Uint8Array {
  const body = new BinaryWriter().u8(responseKinds[response.kind]);
  if (response.kind === "socket") {
    const { host, port, psk } = response;
    body.u8(host).u16(port).bytes(fromHex(psk.identity)).bytes(psk.key);
  } else if (response.kind === "refused") {
    body.u8(refusalCodes.indexOf(response.code));
  }
  return encodeBulkFrame(body.finish());
}

/** Throws `BAD_FORMAT`. */
export function decodeBulkResponse(body: Uint8Array): BulkResponse {
  const reader = new BinaryReader(body);
  const response = readBulkResponse(reader);
  reader.end();
  return response;
}

function readBulkResponse(reader: BinaryReader): BulkResponse {
  const kind = reader.u8();
  if (kind === responseKinds.stream) return { kind: "stream" };
  if (kind === responseKinds.refused) {
    const code = refusalCodes[reader.u8()] ?? badFormat("unknown refusal code");
    return { kind: "refused", code };
  }
  if (kind !== responseKinds.socket) badFormat("unknown kind of response");
  const host = reader.u8();
  const port = reader.u16();
  if (port === 0) badFormat("port 0");
  const identity = reader.bytes(pskIdentityBytes).toHex();
  return { kind: "socket", host, port, psk: { identity, key: reader.bytes(pskBytes).slice() } };
}

function readHost(reader: BinaryReader): string {
  const host = decodeUtf8(reader.prefixed(hostBytesMax));
  return isIP(host) === 0 ? badFormat("not an IP address") : host;
}

/** Reads the body of the next frame. Throws `BAD_FORMAT`, and what `ByteQueue.take` throws. */
export async function readBulkFrame(queue: ByteQueue): Promise<Uint8Array> {
  const length = new BinaryReader(await queue.take(2)).u16();
  if (length > frameBodyBytesMax) badFormat("a frame of the bulk handshake is too long");
  return queue.take(length);
}

function encodeBulkFrame(body: Uint8Array): Uint8Array {
  return concatBytes(Uint8Array.of(body.length >> 8, body.length & 0xff), body);
}

export type BulkKeyScope = { readonly peer: PeerId; readonly purpose: string };

type IssuedKey<T> = { readonly key: Uint8Array; readonly grant: T; readonly untilMs: number };

/**
 * The pre-shared keys that this node has issued. Each one opens one socket within `netLimits.bulkKeyMs`. Looking a key up does
 * not use it up: identities travel in the clear, and an onlooker who repeats one must not take the socket from its peer.
 */
export class BulkKeys<T extends BulkKeyScope> {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #issued = new Map<string, IssuedKey<T>>();

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  /** Undefined while the peer, or all peers together, have too many unused keys. */
  issue(grant: T): PresharedKey | undefined {
    const nowMs = this.#clock.monotonicMs();
    let ofPeer = 0;
    for (const [identity, issued] of this.#issued) {
      if (issued.untilMs <= nowMs) this.#issued.delete(identity);
      else if (issued.grant.peer === grant.peer) ofPeer++;
    }
    if (ofPeer >= netLimits.bulkKeysPerPeerMax || this.#issued.size >= netLimits.bulkKeysMax)
      return undefined;
    const identity = this.#random.bytes(pskIdentityBytes).toHex();
    const key = this.#random.bytes(pskBytes);
    this.#issued.set(identity, { key, grant, untilMs: nowMs + netLimits.bulkKeyMs });
    return { identity, key };
  }

  keyOf(identity: string): Uint8Array | undefined {
    return this.#valid(identity)?.key;
  }

  /** Uses the key up and returns what it was issued for. Only for a client that has proven that it knows the key. */
  redeem(identity: string): T | undefined {
    const issued = this.#valid(identity);
    this.revoke(identity);
    return issued?.grant;
  }

  revoke(identity: string): void {
    this.#issued.delete(identity);
  }

  revokePeer(peer: PeerId): void {
    for (const [identity, { grant }] of this.#issued) {
      if (grant.peer === peer) this.#issued.delete(identity);
    }
  }

  #valid(identity: string): IssuedKey<T> | undefined {
    const issued = this.#issued.get(identity);
    return issued !== undefined && issued.untilMs > this.#clock.monotonicMs() ? issued : undefined;
  }
}
