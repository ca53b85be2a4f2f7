import type { Server, ServerResponse } from "node:http";
import { Socket } from "node:net";

/**
 * Limits the connections that a server accepts. At the limit, the one that has been idle longest makes room, so that clients' pools
 * cannot lock others out. If none is idle, the new one is dropped. An upgraded connection is idle from the server's event `idle`
 * until it reads again, and gets the event `evict` before it is closed.
 */
export function limitConnections(server: Server, max: number, onDrop: () => void): void {
  /** Each connection, with the response to its latest request until that is sent. */
  const open = new Map<Socket, ServerResponse | undefined>();
  /** The connections whose requests were all answered, the earliest first, with the bytes that they had read by then. */
  const answered = new Map<Socket, number>();

  const close = (socket: Socket): void => {
    open.delete(socket);
    answered.delete(socket);
    socket.destroy();
  };

  server.on("connection", (socket) => {
    // Tunnels that are handed to the server use no file descriptor, and have their own limits.
    if (!(socket instanceof Socket)) return;
    open.set(socket, undefined);
    socket.once("close", () => close(socket));
    if (open.size <= max) return;
    // Further bytes mean that a request is arriving, or that the connection was upgraded.
    const idle = answered.keys().find((each) => each.bytesRead === answered.get(each));
    if (idle === undefined) onDrop();
    idle?.emit("evict");
    close(idle ?? socket);
  });

  server.on("idle", (socket: Socket) => {
    answered.delete(socket);
    if (open.has(socket)) answered.set(socket, socket.bytesRead);
  });

  server.on("request", ({ socket }, response) => {
    if (!open.has(socket)) return;
    open.set(socket, response);
    answered.delete(socket);
    response.once("finish", () => {
      if (open.get(socket) !== response) return;
      open.set(socket, undefined);
      answered.set(socket, socket.bytesRead);
    });
  });
}
