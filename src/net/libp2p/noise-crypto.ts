/** The primitives of Noise. They compute what the library's do, with fewer conversions of keys. */
import {
  createPrivateKey,
  createPublicKey,
  createSecretKey,
  diffieHellman,
  generateKeyPairSync,
  type KeyObject,
} from "node:crypto";
import { defaultCrypto, nodeCrypto } from "@libp2p/noise/crypto";

/** Smaller messages are encrypted in JavaScript. */
const nodeCryptoBytesMin = 1_200;
const keyObjects = new WeakMap<Uint8Array, KeyObject>();

/** Returns a cached key object. Creating one for each message takes a third of the time of a large one (Node 24). */
function keyObjectOf(bytes: Uint8Array): Uint8Array {
  const key = keyObjects.getOrInsertComputed(bytes, () => createSecretKey(bytes));
  return key as unknown as Uint8Array;
}

/** Node's types lack this encoding. */
const generateJwkPair = generateKeyPairSync as unknown as (
  type: "x25519",
  encodings: Record<"publicKeyEncoding" | "privateKeyEncoding", { format: "jwk" }>,
) => { privateKey: { d: string; x: string } };
const jwk = { format: "jwk" } as const;
const exchangeKeys = new WeakMap<object, KeyObject>();

export const noiseCrypto: typeof defaultCrypto = {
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
