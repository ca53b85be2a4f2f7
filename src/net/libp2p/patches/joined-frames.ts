/**
 * Joins small frames of yamux into one Noise message, since each would cost an encryption, a system
 * call and a wakeup of the peer. Frames wait for the end of the event loop's turn. Those of new streams
 * and short tunnels wait until a turn adds no more. Those of other channels do not wait, since they carry
 * the calls of councils and of puts on two disks. Any frame that may not wait takes the waiting ones along,
 * so their order is kept.
 */
import type { MessageStream, Stream, StreamMuxer } from "@libp2p/interface";
import type { Uint8ArrayList } from "uint8arraylist";
import { concatBytes } from "../../../core/codec.ts";
import { toCoterieError } from "../../../core/errors.ts";
import { bulkProtocol } from "../../channels/bulk-handshake.ts";

type Bytes = Uint8Array | Uint8ArrayList;
type FrameHeader = { readonly flag: number; readonly streamID: number };
type MuxerInternals = {
  readonly streams: readonly (Stream & { readonly streamId: number })[];
  /** Encodes a frame and passes it to `send`. */
  sendFrame(header: FrameHeader, data?: Uint8ArrayList): boolean;
  send(data: Bytes): boolean;
};

/** SYN and ACK. The name of the stream's protocol follows them. */
const openingFlags = 0b11;
const waitingBytesMax = 16 * 1024;
/**
 * Node accepts one connection per turn, so the tunnels of a crowd of clients open in several. A
 * longer wait saves more CPU time, but leaves the other end idle.
 */
const waitingTurnsMax = 3;
const joining = new WeakSet<Stream>();

/** Sets whether the frames of a stream may wait for several turns. */
export function setJoining(stream: Stream, isJoining: boolean): void {
  if (isJoining) joining.add(stream);
  else joining.delete(stream);
}

export function joinFrames(muxer: StreamMuxer, connection: MessageStream): void {
  const inside = muxer as unknown as MuxerInternals;
  const send = inside.send.bind(muxer);
  const sendFrame = inside.sendFrame.bind(muxer);
  const waiting: Uint8Array[] = [];
  let waitingBytes = 0;
  /** How many more turns the waiting frames may wait, and how many the frame that is being sent may. */
  let turnsLeft = 0;
  let frameTurns = 0;
  const flush = (): boolean => {
    waitingBytes = 0;
    return send(concatBytes(...waiting.splice(0)));
  };
  const endTurn = (bytesBefore: number): void => {
    if (waitingBytes > bytesBefore && --turnsLeft > 0) {
      setImmediate(endTurn, waitingBytes);
      return;
    }
    try {
      if (waiting.length > 0) flush();
    } catch (error) {
      connection.abort(toCoterieError(error));
    }
  };
  inside.sendFrame = (header, data) => {
    frameTurns = connection.writableNeedsDrain ? 0 : turnsOf(header, inside);
    return sendFrame(header, data);
  };
  inside.send = (data) => {
    const waits = frameTurns > 0 && waitingBytes + data.length <= waitingBytesMax;
    if (waiting.length === 0) {
      if (!waits) return send(data);
      turnsLeft = frameTurns;
      setImmediate(endTurn, 0);
    }
    turnsLeft = Math.min(turnsLeft, frameTurns);
    waiting.push(data.subarray());
    waitingBytes += data.length;
    return waits || flush();
  };
}

function turnsOf({ flag, streamID }: FrameHeader, { streams }: MuxerInternals): number {
  if (streamID === 0) return 0; // It is a ping, or the end of the connection.
  if ((flag & openingFlags) !== 0) return waitingTurnsMax;
  const stream = streams.find(({ streamId }) => streamId === streamID);
  if (stream !== undefined && joining.has(stream)) return waitingTurnsMax;
  return stream?.protocol === bulkProtocol ? 0 : 1;
}
