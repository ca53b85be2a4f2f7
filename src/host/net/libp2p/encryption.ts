/**
 * Encryption of connections: Noise that only those who know the network's secret can complete.
 *
 * Noise XX uses a prologue with the network's id, epoch and secret. Noise mixes the prologue into the handshake hash (Noise
 * Protocol Framework, section 6), so a peer with another prologue cannot complete the handshake, and nothing of the secret
 * is sent. The protocol name contains the epoch; nothing issues a new one yet.
 */
import {
  createPrivateKey,
  createPublicKey,
  createSecretKey,
  diffieHellman,
  generateKeyPairSync,
  type KeyObject,
} from "node:crypto";
import {
  type ConnectionEncrypter,
  type MessageStream,
  type MultiaddrConnection,
  type SecureConnectionOptions,
  serviceCapabilities,
} from "@libp2p/interface";
import { noise, type NoiseComponents } from "@libp2p/noise";
import { defaultCrypto, nodeCrypto } from "@libp2p/noise/crypto";
import { concatBytes, BinaryWriter } from "../../../core/codec.ts";
import { domainTag, sha256 } from "../../../core/identity.ts";
import type { Gate, Metrics, NetworkKeys } from "../../../core/ports.ts";
import { hostOfConnection } from "../addresses.ts";
import { passGate } from "./gate.ts";
import { withJoinedWrites } from "./patches/joined-writes.ts";
import { withQuietDecoder } from "./patches/noise-frames.ts";

/** Smaller messages are encrypted in JavaScript. */
const nodeCryptoBytesMin = 1_200;
const keyObjects = new WeakMap<Uint8Array, KeyObject>();

/** Returns a cached key object. Creating one for each message takes a third of the time of a large one (Node 24). */
function keyObjectOf(bytes: Uint8Array): Uint8Array {
  let key = keyObjects.get(bytes);
  if (key === undefined) {
    key = createSecretKey(bytes);
    keyObjects.set(bytes, key);
  }
  return key as unknown as Uint8Array;
}

/** Node's types lack this encoding. */
const generateJwkPair = generateKeyPairSync as unknown as (
  type: "x25519",
  encodings: Record<"publicKeyEncoding" | "privateKeyEncoding", { format: "jwk" }>,
) => { privateKey: { d: string; x: string } };
const jwk = { format: "jwk" } as const;
const exchangeKeys = new WeakMap<object, KeyObject>();

const noiseCrypto: typeof defaultCrypto = {
  ...defaultCrypto,
  // the defaults pass both keys of each exchange through OpenSSL's DER decoder, which takes longer than the exchange
  generateX25519KeyPair: () => {
    const { privateKey: key } = generateJwkPair("x25519", {
      publicKeyEncoding: jwk,
      privateKeyEncoding: jwk,
    });
    const privateKey = Buffer.from(key.d, "base64url");
    exchangeKeys.set(privateKey, createPrivateKey({ key, ...jwk }));
    return { privateKey, publicKey: Buffer.from(key.x, "base64url") };
  },
  generateX25519SharedKey: (own, other) => {
    const privateKey = exchangeKeys.get(own);
    if (privateKey === undefined) return defaultCrypto.generateX25519SharedKey(own, other);
    const key = {
      kty: "OKP",
      crv: "X25519",
      x: Buffer.from(other.subarray()).toString("base64url"),
    };
    return diffieHellman({ privateKey, publicKey: createPublicKey({ key, ...jwk }) });
  },
  chaCha20Poly1305Encrypt: (plaintext, nonce, ad, key) =>
    plaintext.byteLength < nodeCryptoBytesMin
      ? defaultCrypto.chaCha20Poly1305Encrypt(plaintext, nonce, ad, key)
      : nodeCrypto.chaCha20Poly1305Encrypt(plaintext, nonce, ad, keyObjectOf(key)),
  chaCha20Poly1305Decrypt: (ciphertext, nonce, ad, key, into) =>
    ciphertext.byteLength < nodeCryptoBytesMin
      ? defaultCrypto.chaCha20Poly1305Decrypt(ciphertext, nonce, ad, key, into)
      : nodeCrypto.chaCha20Poly1305Decrypt(ciphertext, nonce, ad, keyObjectOf(key), into),
};

/**
 * Mixes the network's secret into every key of the handshake, which is not Noise's PSK mode: it is non-standard and
 * unreviewed, and stays because released nodes speak it. The prologue alone would only make the handshake fail: a stranger could still decrypt the responder's identity.
 */
export function cryptoWithSecret(secret: Uint8Array): typeof defaultCrypto {
  return {
    ...noiseCrypto,
    getHKDF: (chainingKey, input) => noiseCrypto.getHKDF(chainingKey, concatBytes(input, secret)),
  };
}

/** The error of a dial to a peer with another secret. `dialError` recognizes it by its text, since libp2p keeps only that. */
export const handshakeRefusedMessage =
  "the peer refused the handshake: wrong network secret or network";

/** `tag, SHA-256(tag, id, epoch, secret)`; fields of variable length are length-prefixed. */
export function noisePrologue(network: NetworkKeys): Uint8Array {
  const bound = new BinaryWriter()
    .bytes(domainTag("coterie/network-secret"))
    .prefixed(network.id)
    .u32(network.epoch)
    .prefixed(network.secret);
  return concatBytes(domainTag("coterie/noise-prologue"), sha256(bound.view()));
}

export function encryptionProtocol(epoch: number): string {
  return `/coterie/noise/${epoch}`;
}

type EncrypterDeps = {
  readonly network: NetworkKeys;
  readonly metrics: Metrics;
  readonly gate: Gate | undefined;
};

/** Creates the connection encrypter for libp2p. It counts failed handshakes by direction. */
export function networkEncrypter({ network, metrics, gate }: EncrypterDeps) {
  const crypto = cryptoWithSecret(network.secret);
  const makeNoise = noise({ prologueBytes: noisePrologue(network), crypto });
  return (components: NoiseComponents): ConnectionEncrypter => {
    const inner = makeNoise(components);
    const encrypter: ConnectionEncrypter = {
      protocol: encryptionProtocol(network.epoch),
      secureInbound: (stream, options) =>
        inner
          .secureInbound(withJoinedWrites(stream), options)
          .then((secured) =>
            passGate(gate, withQuietDecoder(secured), hostOf(stream), options?.signal),
          )
          .catch((error: unknown) => {
            metrics.count("net.handshakes_failed_inbound");
            throw error;
          }),
      secureOutbound: (stream, options?: SecureConnectionOptions) =>
        inner
          .secureOutbound(withJoinedWrites(stream), options)
          .then((secured) =>
            passGate(gate, withQuietDecoder(secured), hostOf(stream), options?.signal),
          )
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
