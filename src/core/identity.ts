/**
 * Ed25519 keys, SHA-256, and the format of key files. A key file is one line: a label with the purpose of the key and the
 * version of the format, then the Ed25519 seed (RFC 8032) in hexadecimal:
 *
 *     coterie-identity-v1 9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60
 *
 * All functions but one are synchronous and deterministic, so that the simulator can use them.
 */
import {
  createPrivateKey,
  createPublicKey,
  sign as cryptoSign,
  verify as cryptoVerify,
  type KeyObject,
  hash as oneShotHash,
} from "node:crypto";
import QuickLRU from "quick-lru";
import { badFormat, bytesKey, concatBytes, encodeUtf8, pooledBytes } from "./codec.ts";
import { fromHex } from "./hex.ts";
import { CoterieError } from "./errors.ts";
import { hashBytes, peerIdOf } from "./ids.ts";
import { limits } from "./limits.ts";
import type { PeerId } from "./ports.ts";

/** PKCS #8 and SubjectPublicKeyInfo headers of a raw Ed25519 key (RFC 8410). */
const pkcs8Prefix = Uint8Array.from([
  0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
]);
const spkiPrefix = Uint8Array.from([
  0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00,
]);

/** Returns 32 bytes. Node returns a string five times as fast as a buffer here. */
export function sha256(bytes: Uint8Array): Uint8Array {
  const text = oneShotHash("sha256", bytes, "binary");
  const hash = pooledBytes(hashBytes);
  for (let index = 0; index < hashBytes; index++) hash[index] = text.charCodeAt(index);
  return hash;
}

/** Encodes the domain tag that every hashed or signed message starts with: one length byte, then ASCII. */
export function domainTag(name: string): Uint8Array {
  const ascii = encodeUtf8(name);
  return concatBytes(Uint8Array.of(ascii.length), ascii);
}

/** A signing key with its public key and peer id. */
export type Identity = {
  /** 32 bytes, the Ed25519 seed (RFC 8032). */
  readonly seed: Uint8Array;
  readonly publicKey: Uint8Array;
  readonly peer: PeerId;
  sign(message: Uint8Array): Uint8Array;
};

/** Throws `BAD_IDENTITY` unless the seed has 32 bytes. */
export function identityFromSeed(seed: Uint8Array): Identity {
  if (seed.length !== 32) {
    throw new CoterieError("BAD_IDENTITY", `an Ed25519 seed has 32 bytes, not ${seed.length}`);
  }
  const key = createPrivateKey({
    key: Buffer.from(concatBytes(pkcs8Prefix, seed)),
    format: "der",
    type: "pkcs8",
  });
  const spki = createPublicKey(key).export({ format: "der", type: "spki" });
  const publicKey = new Uint8Array(spki.subarray(spkiPrefix.length));
  return {
    seed: seed.slice(),
    publicKey,
    peer: peerIdOf(publicKey),
    sign: (message) => new Uint8Array(cryptoSign(null, message, key)),
  };
}

/** Key objects of authors: creating one takes about 30 us. */
const publicKeys = new QuickLRU<string, KeyObject>({ maxSize: limits.authorKeysCached });

function publicKeyObject(publicKey: Uint8Array): KeyObject {
  const name = bytesKey(publicKey);
  const cached = publicKeys.get(name);
  if (cached !== undefined) return cached;
  // OpenSSL's DER decoder is much slower
  const x = Buffer.from(publicKey).toString("base64url");
  const key = createPublicKey({ key: { kty: "OKP", crv: "Ed25519", x }, format: "jwk" });
  publicKeys.set(name, key);
  return key;
}

/** Returns false for a wrong signature and for an invalid key. */
export function verifySignature(
  publicKey: Uint8Array,
  message: Uint8Array,
  signature: Uint8Array,
): boolean {
  if (publicKey.length !== 32 || signature.length !== 64) return false;
  try {
    return cryptoVerify(null, message, publicKeyObject(publicKey), signature);
  } catch {
    return false; // OpenSSL refuses a point that is not on the curve by throwing
  }
}

/** As `verifySignature`, in Node's thread pool. Only the daemon passes it in. */
export function verifySignatureInPool(
  publicKey: Uint8Array,
  message: Uint8Array,
  signature: Uint8Array,
): Promise<boolean> {
  return new Promise<boolean>((resolve) => {
    cryptoVerify(null, message, publicKeyObject(publicKey), signature, (error, isValid) =>
      resolve(error === null && isValid),
    );
  }).catch(() => false);
}

const keyFileLabels = { identity: "coterie-identity-v1", root: "coterie-root-v1" } as const;

/** `identity` identifies a node and signs its entries; `root` is the root key of a network. */
export type KeyKind = keyof typeof keyFileLabels;

export function formatKeyFile(kind: KeyKind, seed: Uint8Array): string {
  return `${keyFileLabels[kind]} ${seed.toHex()}\n`;
}

/** Returns the 32-byte seed. Throws `BAD_FORMAT` without quoting the content. */
export function parseKeyFile(kind: KeyKind, text: string): Uint8Array {
  const label = keyFileLabels[kind];
  if (text === "") badFormat("the file is empty");
  if (!text.startsWith(`${label} `)) badFormat(`the file does not begin with "${label}"`);
  const line = text.endsWith("\n") ? text.slice(0, -1) : text;
  const digits = line.slice(label.length + 1);
  if (!/^[0-9a-f]{64}$/.test(digits)) badFormat(`"${label}" is not followed by 64 hex digits`);
  return fromHex(digits);
}
