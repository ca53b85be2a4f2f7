/**
 * Resets the TCP connection of a TLS socket. Node's `resetAndDestroy` needs the TCP socket, which
 * only a wrapping TLS socket has, and Node ignores `onread` on those. So this uses Node's handle.
 */
import type { TLSSocket } from "node:tls";

type Close = (onClosed: () => void) => void;
type TlsInternals = {
  readonly _handle?: { readonly _parent?: { close: Close; readonly reset?: Close } } | null;
};

/** Destroys the socket. Should Node's handles change, the peer sees an end instead of a reset. */
export function resetTlsSocket(socket: TLSSocket): void {
  const tcp = (socket as TlsInternals)["_handle"]?.["_parent"];
  // libuv refuses a reset during a shutdown, and Node would then never close the handle.
  const isShuttingDown =
    socket.writableEnded && socket.writableLength === 0 && !socket.writableFinished;
  if (tcp?.reset !== undefined && !isShuttingDown) tcp.close = tcp.reset;
  socket.destroy();
}
