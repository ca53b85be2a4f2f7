/** A network whose members can sign statements. */
import { encodeUtf8 } from "../src/core/codec.ts";
import { type Identity, identityFromSeed, sha256 } from "../src/core/identity.ts";
import { networkIdOf, type NetworkOrigin } from "../src/core/network.ts";
import { type Grant, type Issuer, type Rank, signGrant } from "../src/trust/statement.ts";

export const nowMs = 1_800_000_000_000;

export function keyOf(name: string): Identity {
  return identityFromSeed(sha256(encodeUtf8(`trust ${name}`)));
}

export const rootKey = keyOf("root");
export const origin: NetworkOrigin = {
  rootPublicKey: rootKey.publicKey,
  nonce: new Uint8Array(16).fill(7),
};
export const network = networkIdOf(origin);
export const root = { identity: rootKey, proof: origin } satisfies Issuer;

export function grantTo(name: string, rank: Rank, issuer: Issuer, signedAtMs = nowMs): Grant {
  return signGrant(issuer, { subject: keyOf(name).publicKey, rank, signedAtMs });
}

/** Someone who holds `rank` by a grant of `issuer`, and can sign with it. */
export function holder(
  name: string,
  rank: Rank,
  issuer: Issuer,
): Issuer & { readonly proof: Grant } {
  return { identity: keyOf(name), proof: grantTo(name, rank, issuer) };
}
