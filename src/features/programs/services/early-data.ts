import type { Readable } from "node:stream";
import { toCoterieError } from "../../../core/errors.ts";
import { serviceLimits } from "./limits.ts";
import type { TunnelChannel } from "./tunnel.ts";

/**
 * Sends a client's first bytes while the provider's answer is on its way, which saves a round trip.
 * The returned function stops that, and leaves the client paused at the first unsent byte.
 */
export function sendEarly(client: Readable, channel: TunnelChannel): () => void {
  let sentBytes = 0;
  const send = (chunk: Uint8Array): void => {
    sentBytes += chunk.length;
    if (sentBytes >= serviceLimits.tunnelEarlyBytes) client.pause();
    channel.write(chunk).catch((error: unknown) => channel.abort(toCoterieError(error)));
  };
  client.on("data", send).resume();
  return () => void client.pause().off("data", send);
}
