/**
 * Seals the contents of commits as age files. Members' X25519 keys are converted from their Ed25519 keys (RFC 7748, 4.1), as age does
 * for SSH keys, so nothing has to be published or handed over.
 */
import { ed25519 } from "@noble/curves/ed25519.js";
import { bech32 } from "@scure/base";

/** The simulator has a deterministic twin. */
export type Envelopes = {
  seal(publicKeys: readonly Uint8Array[], bytes: Uint8Array): Promise<Uint8Array>;
  /** Resolves with undefined unless one of these Ed25519 seeds opens it. */
  open(seeds: readonly Uint8Array[], sealed: Uint8Array): Promise<Uint8Array | undefined>;
};

export function ageIdentityOf(seed: Uint8Array): string {
  const secret = ed25519.utils.toMontgomerySecret(seed);
  return bech32.encodeFromBytes("AGE-SECRET-KEY-", secret).toUpperCase();
}

export const ageEnvelopes: Envelopes = {
  async seal(publicKeys, bytes) {
    const encrypter = new (await import("age-encryption")).Encrypter();
    for (const key of publicKeys)
      encrypter.addRecipient(bech32.encodeFromBytes("age", ed25519.utils.toMontgomery(key)));
    return encrypter.encrypt(bytes);
  },
  async open(seeds, sealed) {
    const decrypter = new (await import("age-encryption")).Decrypter();
    for (const seed of seeds) decrypter.addIdentity(ageIdentityOf(seed));
    // The library's errors have no codes that tell a missing key from a malformed file.
    return decrypter.decrypt(sealed).catch(() => undefined);
  },
};
