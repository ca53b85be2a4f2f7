import type { SecuredConnection } from "@libp2p/interface";
import type { Uint8ArrayList } from "uint8arraylist";
import { nodeCryptoBytesMin } from "../noise-crypto.ts";

type FrameDecoder = { lengthDecoder(buffer: Uint8ArrayList): number };
type Decrypter = { decrypt(message: Uint8ArrayList): Uint8Array | Uint8ArrayList };

/**
 * Noise finds the end of each packet by throwing an error, whose stack trace takes 4% of a receiver's time. A length that is more than
 * the buffer holds has the same effect.
 */
export function withQuietDecoder<Secured extends SecuredConnection>(secured: Secured): Secured {
  const { decoder } = secured.connection as unknown as { readonly decoder: FrameDecoder };
  decoder.lengthDecoder = (buffer) =>
    buffer.length < 2 ? 2 : (buffer.get(0) << 8) | buffer.get(1);
  return secured;
}

/** Noise copies each message into an output buffer, which Node's cipher for large ones ignores. */
export function withoutCopies<Secured extends SecuredConnection>(secured: Secured): Secured {
  const inside = secured.connection as unknown as Decrypter & { readonly handshake: Decrypter };
  const decrypt = inside.decrypt.bind(inside);
  inside.decrypt = (message) =>
    message.length < nodeCryptoBytesMin ? decrypt(message) : inside.handshake.decrypt(message);
  return secured;
}
