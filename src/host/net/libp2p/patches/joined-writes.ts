import type { Socket } from "node:net";
import type { MessageStream } from "@libp2p/interface";

/** With Node's own limit, all streams would stop and resume for each full message of Noise. */
const writeAheadBytes = 256 * 1024;

/**
 * Makes one system call, and usually one packet, of what is written to a socket at once. Noise alone writes the length and the text of
 * each message by themselves. A microtask sends them, not the next tick: that would wait for all work that is ready, during which the
 * peer could begin with its part.
 */
export function withJoinedWrites<Connection extends MessageStream>(
  connection: Connection,
): Connection {
  const { socket } = connection as unknown as { readonly socket?: Socket };
  if (socket === undefined) return connection; // not TCP
  const write = socket.write.bind(socket) as (...args: unknown[]) => boolean;
  let isCorked = false;
  const uncork = (): void => {
    isCorked = false;
    socket.uncork();
  };
  socket.write = (...args: unknown[]) => {
    if (!isCorked) {
      isCorked = true;
      socket.cork();
      queueMicrotask(uncork);
    }
    return write(...args) || (socket.writable && socket.writableLength < writeAheadBytes);
  };
  return connection;
}
