/** Seals blocks with AES-256-GCM. Each has a random key of its own, so equal blocks look different. */
import { domainTag } from "../../../../core/identity.ts";
import type { Random } from "../../../../core/ports.ts";
import { decrypt, encrypt } from "../../../../host/aes-gcm.ts";

export const blockKeyBytes = 32;
const tag = domainTag("coterie/keeper/block/1");

export type SealedBlock = { readonly key: Uint8Array; readonly sealed: Uint8Array };

export function sealBlock(random: Random, bytes: Uint8Array): SealedBlock {
  const key = random.bytes(blockKeyBytes);
  return { key, sealed: encrypt(key, bytes, tag, random) };
}

/** Returns undefined if the block is damaged. */
export function openBlock({ key, sealed }: SealedBlock): Uint8Array | undefined {
  return decrypt(key, sealed, tag);
}
