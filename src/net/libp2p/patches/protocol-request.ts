/**
 * Opens streams without waiting until the peer confirms the protocol (multistream-select), as go-libp2p does. This saves a
 * round trip for each stream. Identify has shown that the peer supports the protocol. If it does not, the stream fails at the
 * first read.
 */
import type { Stream } from "@libp2p/interface";
import type { Uint8ArrayList } from "uint8arraylist";
import { equals } from "uint8arrays/equals";
import { concatBytes, encodeUtf8 } from "../../../core/codec.ts";
import { encodeFrameLength } from "../../channels/frame-stream.ts";
import { setJoining } from "./joined-frames.ts";

/** Members of libp2p's streams that their interface does not declare. */
type StreamInternals = {
  readonly readBuffer: Uint8ArrayList;
  onData(data: Uint8Array | Uint8ArrayList): void;
};

const requests = new Map<string, Uint8Array>();

/** Sends the request for the protocol, and removes the answer from what the stream receives. */
export function requestProtocol(stream: Stream, protocol: string): void {
  const request = requestFor(protocol);
  const inside = stream as unknown as StreamInternals;
  const onData = inside.onData.bind(stream);
  let expected = request; // a peer that agrees repeats both lines
  inside.onData = (data) => {
    const bytes = data.subarray();
    const length = Math.min(bytes.length, expected.length);
    if (!equals(bytes.subarray(0, length), expected.subarray(0, length))) {
      stream.abort(new Error(`the peer does not support ${protocol}`));
      return;
    }
    expected = expected.subarray(length);
    if (expected.length === 0) inside.onData = onData;
    onData(bytes.subarray(length));
  };
  stream.protocol = protocol;
  stream.send(request);
}

/**
 * Confirms a request for this protocol if it has arrived whole, and leaves any other to libp2p's
 * slower negotiation. The confirmation waits for the stream's next frames.
 */
export function acceptProtocol(stream: Stream, protocol: string): void {
  const request = requestFor(protocol);
  const { readBuffer } = stream as unknown as StreamInternals;
  if (stream.writeStatus !== "writable" || readBuffer.length < request.length) return;
  if (!equals(readBuffer.subarray(0, request.length), request)) return;
  readBuffer.consume(request.length);
  stream.protocol = protocol;
  setJoining(stream, true);
  stream.send(request);
}

function requestFor(protocol: string): Uint8Array {
  return requests.getOrInsertComputed(protocol, () =>
    concatBytes(...["/multistream/1.0.0", protocol].map(encodeLine)),
  );
}

function encodeLine(text: string): Uint8Array {
  const line = encodeUtf8(`${text}\n`);
  return concatBytes(encodeFrameLength(line.length), line);
}
