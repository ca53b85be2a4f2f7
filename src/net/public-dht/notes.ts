/** A note tells the other holder of a pair key where this node listens. Strangers store it. */
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from "node:crypto";

export type Note = {
  /** The listener's throwaway public key. */
  readonly listeningKey: Buffer;
  readonly isSymmetric: boolean;
};

const version = 1;
const nonceBytes = 12;
const tagBytes = 16;
const sealedBytes = nonceBytes + 2 + 32 + tagBytes;

/** Derives the seed that signs the note, the key that encrypts it, or the seed of the caller. */
export function subkey(pairKey: string, use: "note" | "seal" | "caller"): Buffer {
  return createHmac("sha256", Buffer.from(pairKey, "hex")).update(use).digest();
}

export function sealNote(pairKey: string, { listeningKey, isSymmetric }: Note): Buffer {
  const nonce = randomBytes(nonceBytes);
  const cipher = createCipheriv("aes-256-gcm", subkey(pairKey, "seal"), nonce);
  const plain = Buffer.concat([Buffer.of(version, Number(isSymmetric)), listeningKey]);
  return Buffer.concat([nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
}

/** Returns undefined unless the note has the right size, is authentic, and has this version. */
export function openNote(pairKey: string, sealed: Buffer): Note | undefined {
  if (sealed.length !== sealedBytes) return undefined;
  const nonce = sealed.subarray(0, nonceBytes);
  const cipher = createDecipheriv("aes-256-gcm", subkey(pairKey, "seal"), nonce);
  cipher.setAuthTag(sealed.subarray(-tagBytes));
  const plain = cipher.update(sealed.subarray(nonceBytes, -tagBytes));
  try {
    cipher.final();
  } catch {
    return undefined;
  }
  if (plain[0] !== version) return undefined;
  return { isSymmetric: plain[1] === 1, listeningKey: plain.subarray(2) };
}
