import type { SecuredConnection } from "@libp2p/interface";
import { lpStream } from "@libp2p/utils";
import { toCoterieError } from "../../core/errors.ts";
import type { Gate } from "../../core/ports.ts";
import { netLimits } from "../limits.ts";

/** Begins the error of a dial that the gate refused. */
export const gateRefusedPrefix = "refused at the gate: ";

/** Lets both sides prove that they are members. Throws if one is not. */
export async function passGate(
  gate: Gate | undefined,
  secured: SecuredConnection,
  host: string,
  signal?: AbortSignal,
): Promise<SecuredConnection> {
  if (gate === undefined) return secured;
  const options = signal === undefined ? {} : { signal };
  const frames = lpStream(secured.connection, { maxDataLength: netLimits.gateFrameBytesMax });
  const peer = secured.remotePeer.toString();
  try {
    await gate.untilReady?.(peer);
    const exchange = gate.open(peer, host);
    let next: Uint8Array | undefined = exchange.start();
    while (next !== undefined) {
      await frames.write(next, options);
      next = exchange.receive((await frames.read(options)).subarray());
    }
  } catch (error) {
    const { code, message } = toCoterieError(error);
    if (code !== "REFUSED") throw error;
    // closing at once could drop the last frame, which says why
    const lingering = AbortSignal.timeout(netLimits.gateLingerMs);
    await frames.read({ signal: lingering }).catch(() => undefined);
    throw new Error(gateRefusedPrefix + message, { cause: error });
  }
  return { ...secured, connection: frames.unwrap() };
}
