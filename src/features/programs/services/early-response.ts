import type { Duplex } from "node:stream";
import type { Clock } from "../../../core/ports.ts";
import { serviceLimits } from "./limits.ts";
import type { TunnelChannel } from "./tunnel.ts";

type Written = (error?: Error | null) => void;

/**
 * Saves the response of a server that refuses an upload and closes without reading the rest. Node discards what a socket has not read
 * when a write fails, and an aborted tunnel discards what the client has not read, so both failures are delayed. Returns the channel to use.
 */
export function keepEarlyResponse(
  channel: TunnelChannel,
  socket: Duplex,
  clock: Clock,
): TunnelChannel {
  const { earlyResponseMs } = serviceLimits;
  let isReset = false;
  const delayFailure =
    (written: Written): Written =>
    (error) => {
      if (!error) return written();
      isReset = true;
      clock.after(earlyResponseMs, () => written(error));
    };
  const write = socket["_write"].bind(socket);
  const writev = socket["_writev"]!.bind(socket);
  socket["_write"] = (chunk, encoding, written) => write(chunk, encoding, delayFailure(written));
  socket["_writev"] = (chunks, written) => writev(chunks, delayFailure(written));
  return {
    ...channel,
    // A read after the failed write looks like a regular end, although the response may be incomplete.
    end: () => (isReset ? Promise.resolve() : channel.end()),
    abort: (reason) => {
      if (socket.errored === null) channel.abort(reason);
      else clock.after(earlyResponseMs, () => channel.abort(reason));
    },
  };
}
