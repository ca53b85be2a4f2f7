/** The handshake `legacy`: Noise XX with a non-standard key schedule. */
import type { SecuredConnection } from "@libp2p/interface";
import type { NoiseInit } from "@libp2p/noise";
import { concatBytes } from "../../core/codec.ts";
import type { NetworkKeys } from "../../core/ports.ts";

type Crypto = NonNullable<NoiseInit["crypto"]>;
type Extensions = { readonly streamMuxers?: readonly string[] };

export const legacyPrologueTag = "coterie/noise-prologue";

/** Says that the sender also speaks standard Noise. Releases take it for an unknown multiplexer. */
const marker = "/coterie/standard-noise";

export function encryptionProtocol(epoch: number): string {
  return `/coterie/noise/${epoch}`;
}

/** Mixes the secret into every key, which hides the responder's identity from strangers. This is not Noise's PSK mode. */
export function cryptoWithSecret(crypto: Crypto, secret: Uint8Array): Crypto {
  return {
    ...crypto,
    getHKDF: (chainingKey, input) => crypto.getHKDF(chainingKey, concatBytes(input, secret)),
  };
}

/** The choice of a handshake is not authenticated, but its extensions are. So two nodes that only fall back to this one notice a downgrade. */
export function legacyHandshake(
  { epoch, secret }: NetworkKeys,
  crypto: Crypto,
  isFallback: boolean,
): NoiseInit & { readonly protocol: string; isDowngrade(secured: SecuredConnection): boolean } {
  // the library passes this option on without declaring it
  const extensions: object = isFallback ? { streamMuxers: ["/yamux/1.0.0", marker] } : {};
  return {
    protocol: encryptionProtocol(epoch),
    crypto: cryptoWithSecret(crypto, secret),
    extensions,
    isDowngrade: ({ remoteExtensions }) =>
      isFallback &&
      (remoteExtensions as Extensions | undefined)?.streamMuxers?.includes(marker) === true,
  };
}
