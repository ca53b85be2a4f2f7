/**
 * A TCP connection between the programs of two nodes that passes through this process, which shapes both directions. A partition
 * loses no bytes here: they wait, as if the kernels had sent them again, until it has ended.
 */
import { connect, type Socket } from "node:net";
import { PassThrough } from "node:stream";
import { type Shapeable, ShapedConnection } from "../../../src/net/faults/shaped-connection.ts";
import { systemClock, systemRandom } from "../../../src/host/system.ts";
import { sharedAddress } from "../processes/launch.ts";
import type { LinkShape } from "../record/schema.ts";

/** How long Linux tries to connect. */
const connectingMsMax = 127_000;
/** Linux sends nothing new if it gets no acknowledgement for this time. So a cut in one direction soon stops the other, too. */
const retransmissionMs = 200;

const stalled: LinkShape = { stall: true };

/** What happens to the bytes of the client, and to those of the server. */
export type LinkShapes = {
  readonly onward: LinkShape | undefined;
  readonly back: LinkShape | undefined;
};

export class ForwardedConnection {
  readonly #client: Socket;
  readonly #fromClient: PassThrough;
  readonly #port: number;
  #shapes: LinkShapes;
  /** Undefined until the client is connected with the server. */
  #directions: { readonly onward: Direction; readonly back: Direction } | undefined;
  #cancelNext = (): void => undefined;
  readonly #onClosed: () => void;

  /** For a client that has connected to this process, and wants the server at the port. */
  constructor(client: Socket, port: number, shapes: LinkShapes, onClosed: () => void) {
    this.#onClosed = onClosed;
    this.#client = client;
    this.#fromClient = arrivalsOf(client);
    this.#port = port;
    this.#shapes = shapes;
    client.setTimeout(connectingMsMax, () => void client.resetAndDestroy());
    client.on("end", () => {
      // on a real network, the server would never hear of a client that gave up
      if (this.#directions === undefined && isCut(this.#shapes)) client.destroy();
    });
    client.on("close", () => {
      if (this.#directions === undefined) this.#closed();
    });
    this.setShapes(shapes);
  }

  setShapes(shapes: LinkShapes): void {
    this.#shapes = shapes;
    this.#cancelNext();
    if (this.#directions !== undefined) {
      this.#shapeDirections(shapes);
      if (!isCut(shapes)) return;
      const stop = (): void => this.#shapeDirections({ onward: stalled, back: stalled });
      this.#cancelNext = systemClock.after(retransmissionMs, stop);
    } else if (!isCut(shapes)) {
      const roundTripMs = (shapes.onward?.latencyMs ?? 0) + (shapes.back?.latencyMs ?? 0);
      this.#cancelNext = systemClock.after(roundTripMs, () => this.#connect());
    }
  }

  #connect(): void {
    const client = this.#client;
    client.setTimeout(0);
    const server = connect({
      host: sharedAddress,
      port: this.#port,
      allowHalfOpen: true,
      noDelay: true,
    });
    this.#directions = {
      onward: new Direction(client, this.#fromClient, server),
      back: new Direction(server, arrivalsOf(server), client),
    };
    this.#shapeDirections(this.#shapes);
    const settle = (): void => {
      if (client.closed && server.closed) this.#closed();
    };
    client.on("close", settle);
    server.on("close", settle);
  }

  #closed(): void {
    this.#cancelNext();
    this.#onClosed();
  }

  #shapeDirections({ onward, back }: LinkShapes): void {
    this.#directions?.onward.setShape(onward);
    this.#directions?.back.setShape(back);
  }
}

function isCut({ onward, back }: LinkShapes): boolean {
  return onward?.stall === true || back?.stall === true;
}

/** What a socket receives, until its end or its reset: neither overtakes the bytes before it. */
function arrivalsOf(socket: Socket): PassThrough {
  const arrivals = socket.pipe(new PassThrough());
  socket.on("error", () => undefined); // `close` follows
  socket.on("close", () => arrivals.end());
  return arrivals;
}

/** Passes on what arrives at `source`. */
class Direction {
  readonly #shaped: ShapedConnection;

  constructor(source: Socket, arrivals: PassThrough, target: Socket) {
    const hooks: Shapeable = {
      onData: (data) => {
        if (!target.write(data)) hooks.sendPause();
      },
      onTransportClosed: () =>
        void (source.readableEnded ? target.end() : target.resetAndDestroy()),
      sendPause: () => void arrivals.pause(),
      sendResume: () => void arrivals.resume(),
      abort: () => {
        source.resetAndDestroy();
        target.resetAndDestroy();
      },
      addEventListener: (close, handler) => void target.on(close, handler),
    };
    this.#shaped = new ShapedConnection(hooks, { clock: systemClock, random: systemRandom });
    target.on("drain", () => hooks.sendResume());
    arrivals.on("data", (data: Buffer) => hooks.onData(data));
    arrivals.on("end", () => hooks.onTransportClosed());
    // after its end, a source can still refuse what it is sent
    source.on("close", (hasFailed) => {
      if (hasFailed && source.readableEnded) target.resetAndDestroy();
    });
  }

  setShape(shape: LinkShape | undefined): void {
    this.#shaped.setShape(shape);
  }
}
