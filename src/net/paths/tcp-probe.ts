/** Checks whether anything listens at an address, for a tenth of the CPU time of a libp2p dial. */
import { connect, type Socket } from "node:net";
import { CoterieError } from "../../core/errors.ts";
import { ipOf, needsZone, portOf } from "../addresses.ts";
import { dialError } from "../connections/dialer.ts";
import { ipsAt, withIps } from "../discovery/resolve-names.ts";
import { netLimits } from "../limits.ts";

/** Throws `UNREACHABLE` or `TIMEOUT`. A link-local address passes, since its interface is unknown. */
export async function probeAddress(
  address: string,
  withinMs: number = netLimits.dialConnectMs,
): Promise<void> {
  if (needsZone(ipOf(address))) return;
  const ips = withIps(await ipsAt(address));
  const socket = connect({ host: ipOf(address), port: portOf(address), ...ips }).unref();
  await untilConnected(socket, withinMs).finally(() => socket.destroy());
}

/** Waits for a new socket. Throws `UNREACHABLE` or `TIMEOUT`. */
export async function untilConnected(socket: Socket, withinMs: number): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  socket.once("connect", resolve).on("error", (error) => reject(dialError(error)));
  const timer = setTimeout(() => {
    // A busy process reads an answer that arrived in time only after its timers.
    setImmediate(() => reject(new CoterieError("TIMEOUT", "the peer did not answer in time")));
  }, withinMs).unref();
  await promise.finally(() => clearTimeout(timer));
}
