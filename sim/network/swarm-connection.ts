/** One end of a simulated connection, as the daemon's decisions see it. */
import { type Multiaddr, multiaddr } from "@multiformats/multiaddr";
import { raceSignal } from "../../src/core/concurrency.ts";
import { CoterieError } from "../../src/core/errors.ts";
import type { PeerId } from "../../src/core/ports.ts";
import { isRelayed } from "../../src/net/addresses.ts";
import type { PeerConnection, PeerStream } from "../../src/net/swarm.ts";
import type { Connection } from "../transport/sim-connection.ts";

/** What lies between the two ends. */
export type Link = {
  readonly delayMs: number;
  /** While this is false, packets wait, and neither end is told. */
  passes(): boolean;
  /** The members on the way, from the dialler to the listener. */
  readonly hops: readonly number[];
};

type SwarmConnectionParts = {
  readonly end: Connection;
  readonly link: Link;
  /** Where this end sees the other, without a peer id. */
  readonly address: string;
  readonly direction: PeerConnection["direction"];
};

export class SwarmConnection extends EventTarget implements PeerConnection {
  readonly end: Connection;
  readonly link: Link;
  readonly remotePeer: PeerId;
  readonly remoteAddr: Multiaddr;
  readonly direct: boolean;
  readonly direction: PeerConnection["direction"];
  readonly timeline = { open: 0 };
  other!: SwarmConnection;
  rtt?: number;
  /** True once it has closed, or its handshake has failed. */
  hasEnded = false;
  /** The streams of relayed connections inside this one, by the end of those that is on this side. */
  readonly #relayed = new Map<SwarmConnection, PeerStream>();
  /** Rejects the calls that wait for their answers. */
  readonly #calls = new Set<(reason: Error) => void>();

  constructor({ end, link, address, direction }: SwarmConnectionParts) {
    super();
    this.end = end;
    this.link = link;
    this.remotePeer = end.peer;
    this.remoteAddr = multiaddr(`${address}/p2p/${end.peer}`);
    this.direct = !isRelayed(address);
    this.direction = direction;
  }

  get status(): PeerConnection["status"] {
    return this.end.isOpen ? "open" : "closed";
  }

  get streams(): PeerStream[] {
    const { timeline } = this;
    for (const inner of this.#relayed.keys()) if (inner.hasEnded) this.#relayed.delete(inner);
    const channels = Array.from(this.end.channels, (channel) => ({
      protocol: `/coterie/${channel.kind}/1.0.0`,
      timeline,
      abort: (error: Error) => channel.abort(error),
    }));
    return [...channels, ...this.#relayed.values()];
  }

  async close(): Promise<void> {
    await this.end.clock.sleep(0);
    this.end.close("it was closed");
  }

  abort(error: Error): void {
    this.end.close(error.message);
  }

  /** `abort` is called if this connection closes first. */
  carryRelayed(inner: SwarmConnection, protocol: string, abort: () => void): void {
    this.#relayed.set(inner, { protocol, timeline: this.timeline, abort });
  }

  /** Lets the other end answer a request. Rejects as `answer` does, with the signal's reason, or when this end closes. */
  call<Answer>(
    what: string,
    answer: () => Answer | Promise<Answer>,
    signal?: AbortSignal,
  ): Promise<Answer> {
    const { promise, resolve, reject } = Promise.withResolvers<Answer>();
    const respond = async (): Promise<void> => {
      const back = this.other.end;
      try {
        const value = await answer();
        back.carry(`${what} answer`, undefined, () => resolve(value));
      } catch (error) {
        back.carry(`${what} reset`, undefined, () => reject(error));
      }
    };
    this.#calls.add(reject);
    if (this.hasEnded) reject(closedError());
    else this.end.carry(what, undefined, () => void (this.other.hasEnded || respond()));
    const answered = signal === undefined ? promise : raceSignal(promise, signal);
    return answered.finally(() => this.#calls.delete(reject));
  }

  onClosed(): void {
    this.hasEnded = true;
    for (const reject of this.#calls) reject(closedError());
    for (const stream of this.#relayed.values()) stream.abort(closedError());
    this.dispatchEvent(new Event("close"));
  }
}

function closedError(): CoterieError {
  return new CoterieError("UNREACHABLE", "the connection has closed");
}
