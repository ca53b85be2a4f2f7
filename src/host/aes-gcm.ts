/** AES-256-GCM with a random nonce. The result is `nonce, 12 | ciphertext | tag, 16`. */
import { createCipheriv, createDecipheriv } from "node:crypto";
import { concatBytes } from "../core/codec.ts";
import type { Random } from "../core/ports.ts";
import { systemRandom } from "./system.ts";

const algorithm = "aes-256-gcm";
const nonceBytes = 12;
const tagBytes = 16;

/** The associated data is authenticated but not part of the result; `decrypt` needs the same. */
export function encrypt(
  key: Uint8Array,
  plaintext: Uint8Array,
  associatedData: Uint8Array,
  random: Random = systemRandom,
): Uint8Array {
  const nonce = random.bytes(nonceBytes);
  const cipher = createCipheriv(algorithm, key, nonce).setAAD(associatedData);
  return concatBytes(nonce, cipher.update(plaintext), cipher.final(), cipher.getAuthTag());
}

/** Returns undefined if the key or the associated data is another one, or if the bytes were changed. */
export function decrypt(
  key: Uint8Array,
  bytes: Uint8Array,
  associatedData: Uint8Array,
): Uint8Array | undefined {
  if (bytes.length < nonceBytes + tagBytes) return undefined;
  const tagAt = bytes.length - tagBytes;
  const decipher = createDecipheriv(algorithm, key, bytes.subarray(0, nonceBytes), {
    authTagLength: tagBytes,
  });
  decipher.setAAD(associatedData).setAuthTag(bytes.subarray(tagAt));
  const plaintext = decipher.update(bytes.subarray(nonceBytes, tagAt));
  try {
    return concatBytes(plaintext, decipher.final());
  } catch {
    return undefined; // `final` throws if the tag is wrong
  }
}
