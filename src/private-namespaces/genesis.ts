/** What a scope's id stands for. The id replaces the network's id in the scope's batches, so they are valid nowhere else. */
import { concatBytes, encodeUtf8 } from "../core/codec.ts";
import { fromHex } from "../core/hex.ts";
import { domainTag, sha256 } from "../core/identity.ts";
import { isNamespace, isPeerId, publicKeyOf } from "../core/ids.ts";
import type { PeerId } from "../core/ports.ts";

/** 64 hexadecimal digits. */
export type ScopeId = string;

export type Genesis = {
  /** Without the `@`. */
  readonly name: string;
  readonly creator: PeerId;
  /** 32 hexadecimal digits. */
  readonly nonce: string;
};

/** The only namespace inside a scope: `State` gives `sys` and `roster` a meaning. */
export const scopeNamespace = "data";

export const isScopeId = (text: string): boolean => /^[0-9a-f]{64}$/.test(text);

/** Tells scopes of one name apart, as in `@pay.3fa91c07`. */
export const nameWithId = (name: string, id: ScopeId): string => `@${name}.${id.slice(0, 8)}`;

export function scopeIdOf(network: Uint8Array, { name, creator, nonce }: Genesis): ScopeId {
  const parts = [network, publicKeyOf(creator), fromHex(nonce), encodeUtf8(name)];
  return sha256(concatBytes(domainTag("coterie/scope"), ...parts)).toHex();
}

/** Undefined unless the fields are the genesis of this scope. */
export function genesisOf(
  network: Uint8Array,
  id: ScopeId,
  { name, creator, nonce }: Readonly<Record<string, unknown>>,
): Genesis | undefined {
  if (typeof name !== "string" || !isNamespace(name)) return undefined;
  if (typeof creator !== "string" || !isPeerId(creator)) return undefined;
  if (typeof nonce !== "string" || !/^[0-9a-f]{32}$/.test(nonce)) return undefined;
  const genesis = { name, creator, nonce };
  return scopeIdOf(network, genesis) === id ? genesis : undefined;
}
