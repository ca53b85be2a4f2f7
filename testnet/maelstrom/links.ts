/**
 * Carries the messages between nodes over TCP, so that the testnet's faults apply to them. TCP would deliver everything after a
 * partition, and so hide a program that never retries. Each line therefore says when it was sent, and a late one is dropped.
 */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";

/** Above the latency of any random link fault. */
const staleMs = 600;
const heartbeatMs = 200;
/** After a partition, a new connection is up long before TCP would retransmit on the old one. */
const silenceMs = 1_000;

/** All processes of a machine share this clock, and clock faults leave it alone. */
export const monotonicMs = (): number => Number(process.hrtime.bigint() / 1_000_000n);

/** The connection on which this node sends to one other. An empty line is a heartbeat. */
export class Link {
  /** Resolves when the other node has first answered. */
  readonly reached: Promise<void>;
  readonly #onReached: () => void;
  readonly #address: string;
  #socket: Socket;
  #heardMs = monotonicMs();

  constructor(address: string) {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.reached = promise;
    this.#onReached = resolve;
    this.#address = address;
    this.#socket = this.#connect();
    setInterval(() => this.#beat(), heartbeatMs);
  }

  send(line: string): void {
    if (!this.#socket.destroyed) this.#socket.write(`${monotonicMs()} ${line}\n`);
  }

  #beat(): void {
    if (this.#socket.destroyed || monotonicMs() - this.#heardMs > silenceMs) {
      this.#socket.destroy();
      this.#heardMs = monotonicMs();
      this.#socket = this.#connect();
    }
    this.#socket.write("\n");
  }

  #connect(): Socket {
    const [host, port] = this.#address.split(":");
    const socket = connect({ host, port: Number(port), noDelay: true });
    socket.on("error", () => undefined); // The next beat connects again.
    return socket.on("data", () => {
      this.#heardMs = monotonicMs();
      this.#onReached();
    });
  }
}

/** Passes on the messages that arrive in time. Rejects if the port is taken. */
export async function listen(
  host: string,
  port: number,
  receive: (line: string) => void,
): Promise<void> {
  const server = createServer({ noDelay: true }, (socket) => {
    // The sender gives up a silent connection, and its reset may be lost.
    socket.setTimeout(10 * silenceMs, () => socket.destroy());
    socket.on("data", () => socket.write("\n"));
    let rest = "";
    socket.on("error", () => undefined); // The sender connects again.
    socket.setEncoding("utf8").on("data", (text: string) => {
      const lines = (rest + text).split("\n");
      rest = lines.pop()!;
      for (const line of lines) {
        const space = line.indexOf(" ");
        if (space > 0 && monotonicMs() - Number(line.slice(0, space)) <= staleMs)
          receive(line.slice(space + 1));
      }
    });
  });
  await once(server.listen(port, host), "listening");
}
