import { once } from "node:events";
import type { Socket } from "node:net";
import type { AbortOptions } from "@libp2p/interface";
import {
  AbstractMultiaddrConnection,
  type AbstractMultiaddrConnectionInit,
  type SendResult,
} from "@libp2p/utils";
import type { Uint8ArrayList } from "uint8arraylist";
import type { WebSocket } from "ws";
import { netLimits } from "../limits.ts";
import type { WebRoute } from "../types.ts";

export const webSocketOptions = {
  maxPayload: netLimits.webMessageBytesMax,
  perMessageDeflate: false,
};

export type OpenWebSocket = WebRoute & {
  readonly websocket: WebSocket;
  readonly socket: Socket;
};

/** The binary messages of a WebSocket as a byte stream, with the backpressure of its socket. */
export class WebConnection extends AbstractMultiaddrConnection {
  /** Named as in libp2p's TCP connection, so that its bytes are counted and its writes joined. */
  readonly socket: Socket;
  readonly #websocket: WebSocket;
  readonly #received: Buffer[] = [];
  readonly proxy: string | undefined;

  constructor({ websocket, socket, proxy }: OpenWebSocket, init: AbstractMultiaddrConnectionInit) {
    super({ ...init, maxMessageSize: netLimits.webMessageBytesMax });
    this.socket = socket;
    this.proxy = proxy;
    this.#websocket = websocket;
    websocket.on("message", (data: Buffer, isBinary) => {
      if (!isBinary) this.abort(new Error("the peer sent a text message"));
      else if (this.#received.push(data) === 1) queueMicrotask(() => this.#deliver());
    });
    websocket.on("error", (error) => this.abort(error));
    websocket.on("close", () => {
      this.#deliver();
      this.onTransportClosed();
    });
    socket.on("drain", () => this.safeDispatchEvent("drain"));
  }

  sendData(data: Uint8ArrayList): SendResult {
    this.#websocket.send(data.subarray());
    return { sentBytes: data.byteLength, canSendMore: !this.socket.writableNeedDrain };
  }

  /** Does not wait for the peer's close frame, which a dead path never delivers. */
  async sendClose(options?: AbortOptions): Promise<void> {
    if (this.socket.destroyed) return;
    this.#websocket.close();
    this.socket.destroySoon();
    await once(this.socket, "close", options);
  }

  sendReset(): void {
    this.#websocket.terminate();
  }

  sendPause(): void {
    this.#websocket.pause();
  }

  sendResume(): void {
    this.#websocket.resume();
  }

  /** Joins the messages of one read, so that tiny ones cost the layers above no more than TCP. */
  #deliver(): void {
    const messages = this.#received.splice(0);
    const data = messages.length > 1 ? Buffer.concat(messages) : messages[0];
    if (data !== undefined) this.onData(data);
  }
}
