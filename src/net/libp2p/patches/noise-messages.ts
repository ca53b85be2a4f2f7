/**
 * Removes two costs of each message in `@libp2p/noise` 17.0. The bytes on the wire stay the same.
 *
 * 1. The length and each piece of the ciphertext are written separately, so each takes a frame of a WebSocket.
 * 2. The decoder finds the end of every read by throwing a `RangeError`, which captures a stack trace.
 */
import type { MessageStream } from "@libp2p/interface";
import { Uint8ArrayList } from "uint8arraylist";

/** Larger writes fill their packets anyway, so they are not copied. */
const joinedBytesMax = 32 * 1024;
const lengthBytes = 2;

type NoiseInternals = {
  encrypt(plaintext: Uint8ArrayList): Uint8ArrayList;
  readonly decoder: { lengthDecoder: (buffered: Uint8ArrayList) => number };
};

export function patchNoiseMessages(encrypted: MessageStream): void {
  const inside = encrypted as unknown as NoiseInternals;
  const encrypt = inside.encrypt.bind(inside);
  inside.encrypt = (plaintext) => {
    const pieces = encrypt(plaintext);
    return pieces.length > joinedBytesMax ? pieces : new Uint8ArrayList(pieces.subarray());
  };
  const { lengthDecoder } = inside.decoder;
  // Even an empty message needs its whole length field, so the decoder waits for more.
  inside.decoder.lengthDecoder = (buffered) =>
    buffered.length < lengthBytes ? 0 : lengthDecoder(buffered);
}
