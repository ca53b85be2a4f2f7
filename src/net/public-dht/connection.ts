import { once } from "node:events";
import type { Socket } from "node:net";
import type { AbortOptions } from "@libp2p/interface";
import {
  AbstractMultiaddrConnection,
  type AbstractMultiaddrConnectionInit,
  type SendResult,
} from "@libp2p/utils";
import type { Uint8ArrayList } from "uint8arraylist";

/** A stream over UDP, which the child passes on through a local socket. */
export class DhtConnection extends AbstractMultiaddrConnection {
  /** Named as in libp2p's TCP connection, so that its bytes are counted and its writes joined. */
  readonly socket: Socket;

  constructor(socket: Socket, init: AbstractMultiaddrConnectionInit) {
    super(init);
    this.socket = socket.setNoDelay();
    socket.on("data", (data: Buffer) => this.onData(data));
    socket.on("error", (error) => this.abort(error));
    socket.on("close", () => this.onTransportClosed());
    socket.on("drain", () => this.safeDispatchEvent("drain"));
  }

  sendData(data: Uint8ArrayList): SendResult {
    return { sentBytes: data.byteLength, canSendMore: this.socket.write(data.subarray()) };
  }

  async sendClose(options?: AbortOptions): Promise<void> {
    if (this.socket.destroyed) return;
    this.socket.destroySoon();
    await once(this.socket, "close", options);
  }

  sendReset(): void {
    this.socket.destroy();
  }

  sendPause(): void {
    this.socket.pause();
  }

  sendResume(): void {
    this.socket.resume();
  }
}
