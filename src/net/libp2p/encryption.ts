/**
 * Encryption of connections: libp2p's Noise XX, followed by the gate. The prologue is derived from the network's id, epoch and secret.
 * It filters out other networks, but it is no key: only the gate decides who is a member.
 */
import {
  type ConnectionEncrypter,
  type MessageStream,
  type MultiaddrConnection,
  type SecuredConnection,
  serviceCapabilities,
} from "@libp2p/interface";
import { noise, type NoiseComponents, type NoiseInit } from "@libp2p/noise";
import { legacyHandshake, legacyPrologueTag } from "./legacy-handshake.ts";
import { concatBytes, BinaryWriter } from "../../core/codec.ts";
import { domainTag, sha256 } from "../../core/identity.ts";
import type { Gate, Metrics, NetworkKeys } from "../../core/ports.ts";
import { hostOfConnection } from "../addresses.ts";
import type { HandshakeMode } from "../types.ts";
import { passGate } from "./gate.ts";
import { noiseCrypto } from "./noise-crypto.ts";
import { patchNoiseMessages } from "./patches/noise-messages.ts";

/** The error of a dial to a peer with another secret. `dialError` recognizes it by its text, since libp2p keeps only that. */
export const handshakeRefusedMessage =
  "the peer refused the handshake: wrong network secret or network";

/** `tag, SHA-256(tag, id, epoch, secret)`; fields of variable length are length-prefixed. */
export function noisePrologue(
  network: NetworkKeys,
  tag = "coterie/standard-noise-prologue",
): Uint8Array {
  const bound = new BinaryWriter()
    .bytes(domainTag("coterie/network-secret"))
    .prefixed(network.id)
    .u32(network.epoch)
    .prefixed(network.secret);
  return concatBytes(domainTag(tag), sha256(bound.view()));
}

type EncrypterDeps = {
  readonly network: NetworkKeys;
  readonly handshake: HandshakeMode;
  readonly metrics: Metrics;
  readonly gate: Gate | undefined;
};

type Handshake = NoiseInit & {
  readonly protocol: string;
  isDowngrade?(secured: SecuredConnection): boolean;
};

type EncrypterFactory = (components: NoiseComponents) => ConnectionEncrypter;

/** In the order in which a dial offers them. */
export function networkEncrypters(deps: EncrypterDeps): EncrypterFactory[] {
  const { network, handshake } = deps;
  const standard = {
    protocol: "/noise",
    prologueBytes: noisePrologue(network),
    crypto: noiseCrypto,
  };
  const legacy = {
    ...legacyHandshake(network, noiseCrypto, handshake === "both"),
    prologueBytes: noisePrologue(network, legacyPrologueTag),
  };
  const offered = { both: [standard, legacy], standard: [standard], legacy: [legacy] }[handshake];
  return offered.map((each) => encrypterOf(each, deps));
}

/** It counts failed handshakes by direction. */
function encrypterOf(handshake: Handshake, { metrics, gate }: EncrypterDeps): EncrypterFactory {
  const admit = (
    secured: SecuredConnection,
    stream: MessageStream,
    signal?: AbortSignal,
  ): Promise<SecuredConnection> => {
    patchNoiseMessages(secured.connection);
    if (!handshake.isDowngrade?.(secured)) return passGate(gate, secured, hostOf(stream), signal);
    // the peer is not at fault, so it is not banned
    metrics.count("net.handshakes_downgraded");
    throw new Error("something on the path blocks the standard handshake");
  };
  return (components) => {
    const inner = noise(handshake)(components);
    const encrypter: ConnectionEncrypter = {
      protocol: handshake.protocol,
      secureInbound: (stream, options) =>
        inner
          .secureInbound(stream, options)
          .then((secured) => admit(secured, stream, options?.signal))
          .catch((error: unknown) => {
            metrics.count("net.handshakes_failed_inbound");
            throw error;
          }),
      secureOutbound: (stream, options) =>
        inner
          .secureOutbound(stream, options)
          .then((secured) => admit(secured, stream, options?.signal))
          .catch((error: unknown) => {
            metrics.count("net.handshakes_failed_outbound");
            throw isCryptoFailure(error)
              ? new Error(handshakeRefusedMessage, { cause: error })
              : error;
          }),
    };
    return Object.assign(encrypter, {
      [Symbol.toStringTag]: "coterie/noise",
      [serviceCapabilities]: ["@libp2p/connection-encryption"],
    });
  };
}

/** libp2p passes the transport's connection, though its types promise only a stream. */
function hostOf(stream: MessageStream | MultiaddrConnection): string {
  return "remoteAddr" in stream ? hostOfConnection(stream) : "";
}

/** True if the initiator could not decrypt the responder's first message. */
function isCryptoFailure(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "ERR_INVALID_CRYPTO_EXCHANGE";
}
