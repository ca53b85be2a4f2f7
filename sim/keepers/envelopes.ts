/** A twin of age, which uses threads and the system's randomness. It lists its recipients openly, and hides the contents from a search. */
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter } from "../../src/core/codec.ts";
import { identityFromSeed } from "../../src/core/identity.ts";
import { authorBytes } from "../../src/core/ids.ts";
import type { Random } from "../../src/core/ports.ts";
import {
  blockKeyBytes,
  openBlock,
  sealBlock,
} from "../../src/features/files/keepers/format/blocks.ts";
import type { Envelopes } from "../../src/features/files/keepers/format/envelopes.ts";

export function sealEnvelope(
  random: Random,
  publicKeys: readonly Uint8Array[],
  bytes: Uint8Array,
): Uint8Array {
  const { key, sealed } = sealBlock(random, bytes);
  const out = new BinaryWriter().u8(publicKeys.length);
  for (const publicKey of publicKeys) out.bytes(publicKey);
  return out.bytes(key).bytes(sealed).finish();
}

export function openEnvelope(
  publicKeys: readonly Uint8Array[],
  envelope: Uint8Array,
): Uint8Array | undefined {
  const reader = new BinaryReader(envelope);
  const recipients = Array.from({ length: reader.u8() }, () => reader.bytes(authorBytes));
  if (!recipients.some((recipient) => publicKeys.some((key) => equals(key, recipient))))
    return undefined;
  return openBlock({ key: reader.bytes(blockKeyBytes), sealed: reader.bytes(reader.remaining) });
}

/** Deriving a key costs more than the rest of a commit. */
const publicKeysBySeed = new WeakMap<Uint8Array, Uint8Array>();

function publicKeyOfSeed(seed: Uint8Array): Uint8Array {
  if (!publicKeysBySeed.has(seed)) publicKeysBySeed.set(seed, identityFromSeed(seed).publicKey);
  return publicKeysBySeed.get(seed)!;
}

export function simEnvelopes(
  random: Random,
  onSeal: (publicKeys: readonly Uint8Array[]) => void,
): Envelopes {
  return {
    async seal(publicKeys, bytes) {
      onSeal(publicKeys);
      return sealEnvelope(random, publicKeys, bytes);
    },
    open: async (seeds, sealed) => openEnvelope(seeds.map(publicKeyOfSeed), sealed),
  };
}
