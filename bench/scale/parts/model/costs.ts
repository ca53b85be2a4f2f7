/**
 * What a message costs in CPU time and in bytes. The times are fitted to real daemons: with them, a simulated write takes about as much
 * CPU time as `npm run bench -- scale --calibrate` measures on 10 of them. Only that sum is measured; how it divides among the steps is an estimate.
 */
import { encodeBundleMessage, stateTopic } from "../../../../src/gossip/messages.ts";
import { encodeFrameLength } from "../../../../src/net/channels/frame-stream.ts";
import { makeBatch, network, register, testWriter } from "../../../../harness/state.ts";

export type Costs = {
  /** Handle the request, sign a batch, and commit it with its flush. */
  readonly writeMs: number;
  /** Read and validate the first copy: decoding, two hashes, a signature. */
  readonly validateMs: number;
  /** Read a further copy, and find that it is one. */
  readonly duplicateMs: number;
  /** Hand a copy to one connection: framing, multiplexing, encryption, the system call. */
  readonly sendMs: number;
  /** Commit what was validated, and notify watchers. */
  readonly applyMs: number;
  /** A frame of a probe stream, or a timer of membership. */
  readonly probeMs: number;
  /** Verify and store an entry that a session brought, if its batch has no other. */
  readonly mergeMs: number;
};

export const costs: Costs = {
  writeMs: 3,
  validateMs: 0.6,
  duplicateMs: 0.13,
  sendMs: 0.13,
  applyMs: 1.1,
  probeMs: 0.2,
  mergeMs: 0.27,
};

/**
 * Bytes around a frame: yamux header, Noise length and tag, TCP with time stamps and IP, Ethernet (which the loopback
 * interface counts, too); and a bare acknowledgement for what is not answered at once.
 */
export const wire = { frameBytes: 12 + 2 + 16 + 32 + 20 + 14, acknowledgementBytes: 32 + 20 + 14 };
/** Around a gossip message: its topic, and the tags and lengths of the protobuf. */
export const rpcBytes: number = stateTopic(network).length + 10;

const put = makeBatch({
  writer: testWriter("writer"),
  entries: [register("scale/100", "value of scale/100")],
});
/** The gossip message for a put of the calibration. */
export const putBytes: number = encodeBundleMessage(put.bundle())!.length;

/** The size of a frame with its length prefix. */
export function prefixedBytes(frameBytes: number): number {
  return encodeFrameLength(frameBytes).length + frameBytes;
}
