/**
 * A private network: its id and its secret.
 *
 * The id is SHA-256(tag "coterie/network", root public key, nonce). It does not depend on the secret, and anyone who has
 * the root key and the nonce can verify it. The secret of the current epoch protects connections; nothing issues a new epoch yet.
 */
import { badFormat, concatBytes } from "./codec.ts";
import { domainTag, type Identity, identityFromSeed, sha256 } from "./identity.ts";
import { nameProblem } from "./names.ts";
import type { NetworkKeys } from "./ports.ts";

export const networkIdBytes = 32;
export const networkSecretBytes = 32;
export const networkNonceBytes = 16;
export const invitationSecretBytes = 32;
export const epochMax = 0xffff_ffff;

/** The input of the hash that is the network id. */
export type NetworkOrigin = { readonly rootPublicKey: Uint8Array; readonly nonce: Uint8Array };

export function networkIdOf(origin: NetworkOrigin): Uint8Array {
  const message = concatBytes(domainTag("coterie/network"), origin.rootPublicKey, origin.nonce);
  return new Uint8Array(sha256(message));
}

/** Creates a network with epoch 1. The options need fresh random bytes: 32 for `rootSeed` and `secret`, 16 for `nonce`. */
export function createNetwork(options: {
  readonly name: string;
  readonly rootSeed: Uint8Array;
  readonly secret: Uint8Array;
  readonly nonce: Uint8Array;
}): { keys: NetworkKeys; origin: NetworkOrigin; rootKey: Identity } {
  const rootKey = identityFromSeed(options.rootSeed);
  const origin = { rootPublicKey: rootKey.publicKey, nonce: options.nonce.slice() };
  const keys = {
    id: networkIdOf(origin),
    name: options.name,
    secret: options.secret.slice(),
    epoch: 1,
  };
  return { keys: checkNetworkKeys(keys), origin, rootKey };
}

/** Throws `BAD_FORMAT` if a length, the name or the epoch is invalid. */
export function checkNetworkKeys(keys: NetworkKeys): NetworkKeys {
  const problem = nameProblem(keys.name);
  if (problem !== undefined) badFormat(`network name: ${problem}`);
  if (keys.id.length !== networkIdBytes) badFormat(`a network id has ${networkIdBytes} bytes`);
  if (keys.secret.length !== networkSecretBytes) {
    badFormat(`a network secret has ${networkSecretBytes} bytes`);
  }
  if (!Number.isInteger(keys.epoch) || keys.epoch < 1 || keys.epoch > epochMax) {
    badFormat(`an epoch is a whole number from 1 to ${epochMax}`);
  }
  return keys;
}
