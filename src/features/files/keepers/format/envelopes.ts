/**
 * Seals the contents of commits as age files. Members' X25519 keys are converted from their Ed25519 keys (RFC 7748, 4.1), as age does
 * for SSH keys, so nothing has to be published or handed over.
 */
import { ed25519, x25519 } from "@noble/curves/ed25519.js";
import { base64nopad, bech32 } from "@scure/base";
import type { Stanza } from "age-encryption";

/** The simulator has a deterministic twin. */
export type Envelopes = {
  seal(publicKeys: readonly Uint8Array[], bytes: Uint8Array): Promise<Uint8Array>;
  /** Resolves with undefined unless one of these Ed25519 seeds opens it. Rejects if this machine fails, which says nothing about the file. */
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
    let stanzas: readonly Stanza[] = [];
    decrypter.addIdentity({
      unwrapFileKey(all: Stanza[]) {
        stanzas = all;
        return null;
      },
    });
    for (const seed of seeds) decrypter.addIdentity(ageIdentityOf(seed));
    return decrypter.decrypt(sealed).catch((error: unknown) => {
      // The library passes on WebCrypto's errors. Its own have no codes that tell a missing key from a malformed file.
      if (error instanceof DOMException && !stanzas.some(hasInvalidShare)) throw error;
      return undefined;
    });
  },
};

/** A point of low order is the only way in which a file can make WebCrypto fail (RFC 7748, 6.1). */
function hasInvalidShare({ args: [type, share = ""] }: Stanza): boolean {
  try {
    if (type === "X25519") x25519.getSharedSecret(new Uint8Array(32), base64nopad.decode(share));
    return false;
  } catch {
    return true;
  }
}
