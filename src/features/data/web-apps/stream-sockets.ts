/**
 * Serves streams over WebSockets. Browsers open six HTTP connections to a host, across all tabs, so six followers would leave none for
 * writes. Each socket carries one GET, which passes through the HTTP server like any other. Layout: docs/reference/formats/wire.md.
 */
import { type IncomingMessage, request as httpRequest, type Server } from "node:http";
import { type Duplex, duplexPair, pipeline } from "node:stream";
import { createWebSocketStream, type WebSocket, WebSocketServer } from "ws";
import { streamProtocol } from "../../../api/client/socket-stream.ts";

export class StreamSockets {
  readonly #http: Server;
  readonly #sockets = new WebSocketServer({
    noServer: true,
    maxPayload: 1, // Pages send nothing.
    handleProtocols: () => streamProtocol,
  });

  constructor(http: Server) {
    this.#http = http;
  }

  /** The caller has checked the token. */
  accept(request: IncomingMessage, socket: Duplex, head: Buffer, authorization: string): void {
    this.#sockets.handleUpgrade(request, socket, head, (webSocket) => {
      const { host, origin } = request.headers;
      const headers = { host, authorization, ...(origin !== undefined && { origin }) };
      this.#relay(webSocket, request.url, headers);
    });
  }

  stop(): void {
    for (const client of this.#sockets.clients) client.terminate();
  }

  #relay(
    webSocket: WebSocket,
    path: string | undefined,
    headers: IncomingMessage["headers"],
  ): void {
    const [near, far] = duplexPair();
    const page = createWebSocketStream(webSocket).resume();
    const close = (): void => {
      for (const stream of [near, far, page]) stream.destroy();
    };
    page.on("error", close);
    webSocket.once("close", close);
    far.once("close", () => near.push(null));
    this.#http.emit("connection", far);
    httpRequest({ path, headers, createConnection: () => near }, (response) => {
      webSocket.send(String(response.statusCode));
      pipeline(response, page, () => undefined); // After a failure, the page sees that the socket was cut.
    })
      .on("error", close)
      .end();
  }
}
