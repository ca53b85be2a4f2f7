/** Accepts WebSockets on any path, since a reverse proxy may or may not strip its prefix. */
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { WebSocketServer } from "ws";
import { CoterieError } from "../../core/errors.ts";
import type { Clock, Log, Metrics } from "../../core/ports.ts";
import type { Endpoint } from "../../core/proxy-url.ts";
import { addressAt, hostOf } from "../addresses.ts";
import { FairPool } from "../channels/fair-pool.ts";
import { netLimits } from "../limits.ts";
import { type OpenWebSocket, webSocketOptions } from "./connection.ts";

type WebListenerDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Resolves when the peer has passed the handshake and the gate. */
  accept(opened: OpenWebSocket, address: string): Promise<void>;
};

/** Returns a function that closes the port and all unfinished handshakes. Throws `NO_ADDRESS`. */
export async function listenWeb(at: Endpoint, deps: WebListenerDeps): Promise<() => void> {
  const upgrades = new WebSocketServer({ ...webSocketOptions, noServer: true });
  const pending = new FairPool<Socket>({
    ...deps,
    name: "websocket_handshakes",
    itemsMax: netLimits.webPendingMax,
    staleMs: netLimits.handshakeStaleMs,
    close: (socket) => void socket.destroy(),
  });
  const cancelTimeouts = new WeakMap<Socket, () => void>();
  const server = createServer((_request, response) => refuse(response));
  server.on("connection", (socket) => {
    const cancel = deps.clock.after(netLimits.webRequestMs, () => void socket.destroy());
    cancelTimeouts.set(socket.once("close", cancel), cancel);
    admit(pending, socket);
  });
  server.on("upgrade", (request, socket: Socket, head) => {
    const ip = remoteIp(socket);
    upgrades.handleUpgrade(request, socket, head, (websocket) => {
      cancelTimeouts.get(socket)?.();
      deps.accept({ websocket, socket }, `${addressAt(ip, socket.remotePort ?? 0)}/ws`).then(
        () => pending.delete(hostOf(ip), socket),
        () => socket.destroy(),
      );
    });
  });
  await once(server.listen(at.port, at.host), "listening").catch(({ message }: Error) => {
    throw new CoterieError("NO_ADDRESS", `cannot listen for WebSockets: ${message}`, {
      hint: "set network.websocket to another address or port, or stop the program that uses it",
    });
  });
  server.on("error", ({ message }) => deps.log.warn("cannot accept a socket", { reason: message }));
  return () => {
    server.close();
    for (const socket of pending.items()) socket.destroy();
  };
}

/**
 * Behind a reverse proxy all clients are one host. A host that has used its share therefore loses
 * its oldest socket rather than the new one, so that idle strangers cannot keep members out.
 */
function admit(pending: FairPool<Socket>, socket: Socket): void {
  const host = hostOf(remoteIp(socket));
  socket.once("close", () => pending.delete(host, socket));
  if (pending.add(host, socket)) return;
  const [oldest = socket] = pending.itemsOf(host);
  pending.delete(host, oldest.destroy());
  if (oldest !== socket) pending.add(host, socket);
}

/** A socket that was reset has no address any more. */
function remoteIp({ remoteAddress = "0.0.0.0" }: Socket): string {
  return remoteAddress.replaceAll(/^::ffff:(?=\d+\.)|%.*/g, "");
}

function refuse(response: ServerResponse): void {
  response.writeHead(426, { Connection: "close", "Content-Type": "text/plain" });
  response.end("This address accepts only WebSocket connections.\n");
}
