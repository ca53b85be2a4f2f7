/** Resets TCP connections, so that a peer does not mistake partial data for all of it. */
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";

type Close = (onClosed: () => void) => void;
type TlsInternals = {
  readonly _handle?: { readonly _parent?: { close: Close; readonly reset?: Close } } | null;
};

/** Destroys a TCP socket. `writer` is the TLS socket that wraps it, if there is one. */
export function resetSocket(tcp: Socket, writer: Socket = tcp): void {
  if (isShuttingDown(writer)) writer.destroy();
  else tcp.resetAndDestroy();
}

/**
 * Destroys a TLS socket that wraps no TCP socket, as `onread` requires. `resetAndDestroy` refuses
 * those, so this uses Node's handle. Should that change, the peer sees an end instead of a reset.
 */
export function resetTlsSocket(socket: TLSSocket): void {
  const tcp = (socket as TlsInternals)["_handle"]?.["_parent"];
  if (tcp?.reset !== undefined && !isShuttingDown(socket)) tcp.close = tcp.reset;
  socket.destroy();
}

/** libuv refuses a reset during a shutdown, and Node would then never close the handle. */
function isShuttingDown(socket: Socket): boolean {
  return socket.writableEnded && socket.writableLength === 0 && !socket.writableFinished;
}
