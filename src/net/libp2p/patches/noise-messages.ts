/** The decoder of `@libp2p/noise` 17.0 finds the end of every read by throwing a `RangeError`, which captures a stack trace. This avoids that. */
import type { MessageStream } from "@libp2p/interface";
import type { Uint8ArrayList } from "uint8arraylist";

const lengthBytes = 2;

type NoiseInternals = {
  readonly decoder: { lengthDecoder: (buffered: Uint8ArrayList) => number };
};

export function patchNoiseMessages(encrypted: MessageStream): void {
  const { decoder } = encrypted as unknown as NoiseInternals;
  const { lengthDecoder } = decoder;
  // Even an empty message needs its whole length field, so the decoder waits for more.
  decoder.lengthDecoder = (buffered) =>
    buffered.length < lengthBytes ? 0 : lengthDecoder(buffered);
}
