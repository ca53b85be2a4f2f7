/**
 * Opens a direct connection between two members behind routers, like libp2p's DCUtR. Both learn at which address the relay sees a local
 * port of theirs, tell each other over the relayed connection, and dial at the same time from that port. Each router takes the packets of
 * the other end for answers (RFC 5128, section 3.4). This fails if a router uses another port for each destination.
 *
 * The peer with the smaller id begins, since the two may have dialled each other. Both ends of the new connection are diallers, so that one
 * is also the initiator of the handshake, which must prove the same key as the relayed connection.
 *
 * A member could name the address of somebody else. Its peer then sends a few packets there, within the limit for claimed addresses.
 */
import type { Connection, Stream, Transport } from "@libp2p/interface";
import { multiaddr } from "@multiformats/multiaddr";
import { decodeUtf8, encodeUtf8 } from "../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import type { Clock, Log, Metrics, PeerId, Random } from "../../core/ports.ts";
import { TokenBuckets } from "../../core/token-bucket.ts";
import { bareAddress, ipOf, isLoopback, parseAddress, relayIn } from "../addresses.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import { dialError, type DialLimiter } from "../connections/dialer.ts";
import type { Libp2pNode } from "../libp2p/libp2p.ts";
import { respondingUpgrader } from "../libp2p/patches/responding-upgrader.ts";
import { netLimits } from "../limits.ts";
import { framesOf } from "./messages.ts";

/** Each end sends its observed address. The one that began then sends an empty frame, and both dial when it arrives. */
export const punchProtocol = "/coterie/punch/1.0.0";

type HolePuncherDeps = {
  readonly node: Libp2pNode;
  readonly peers: ConnectedPeers<Connection>;
  readonly budget: DialLimiter;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly stopping: AbortSignal;
};

/** A local port, and the address at which others see what leaves from it. */
type ObservedPort = { readonly port: number; readonly address: string };

/** The range of ephemeral ports on Linux. */
const portMin = 32_768;
const portCount = 28_232;

export class HolePuncher {
  readonly #deps: HolePuncherDeps;
  readonly #requests = new TokenBuckets({
    burst: netLimits.punchesBurst,
    perSecond: netLimits.punchesPerSecond,
  });
  #observed: { readonly port: Promise<ObservedPort>; readonly untilMs: number } | undefined;

  constructor(deps: HolePuncherDeps) {
    this.#deps = deps;
  }

  /** Call this before the node listens: identify sends the list of protocols. */
  async register(): Promise<void> {
    await this.#deps.node.handle(punchProtocol, (stream, connection) => {
      this.#answer(stream, connection).catch((error: unknown) => {
        this.#logFailure(connection.remotePeer.toString(), error);
        stream.abort(toCoterieError(error));
      });
    });
  }

  /** Makes one attempt, over a relayed connection. Throws as `Dialer`. */
  async punch(relayed: Connection): Promise<void> {
    const { metrics } = this.#deps;
    try {
      await this.#punch(relayed);
      metrics.count("net.punches_ok");
    } catch (error) {
      metrics.count("net.punches_failed");
      this.#logFailure(relayed.remotePeer.toString(), error);
      // A stream that closes rejects with an event.
      throw dialError(error instanceof Error ? error : new Error("the relayed connection closed"));
    }
  }

  #logFailure(peer: PeerId, error: unknown): void {
    const reason = toCoterieError(error).message;
    this.#deps.log.debug("cannot replace a relayed connection", { peer, reason });
  }

  async #punch(connection: Connection): Promise<void> {
    const { clock, peers } = this.#deps;
    const peer = connection.remotePeer.toString();
    const own = await this.#observe(connection);
    const signal = this.#signal();
    const stream = await connection.newStream([punchProtocol], { signal });
    try {
      const frames = framesOf(stream);
      await frames.write(encodeUtf8(own.address), { signal });
      const address = this.#parse((await frames.read({ signal })).subarray());
      await frames.write(new Uint8Array(0), { signal });
      await clock.sleep(peers.roundTripMs(peer) / 2, signal);
      await this.#dial(`${address}/p2p/${peer}`, own.port, "initiator");
    } finally {
      stream.abort(new Error("no longer needed"));
    }
  }

  async #answer(stream: Stream, connection: Connection): Promise<void> {
    const peer = connection.remotePeer.toString();
    if (connection.direct || !this.#requests.take(peer, this.#deps.clock.monotonicMs())) {
      throw new CoterieError("REFUSED", "no more tries to connect directly");
    }
    const signal = this.#signal();
    const frames = framesOf(stream);
    const address = this.#parse((await frames.read({ signal })).subarray());
    const own = await this.#observe(connection);
    await frames.write(encodeUtf8(own.address), { signal });
    await frames.read({ signal });
    await this.#dial(`${address}/p2p/${peer}`, own.port, "responder");
  }

  #signal(): AbortSignal {
    return AbortSignal.any([this.#deps.stopping, AbortSignal.timeout(netLimits.dialMs)]);
  }

  #parse(frame: Uint8Array): string {
    const parsed = parseAddress(decodeUtf8(frame));
    const address = parsed && bareAddress(parsed);
    if (address === undefined || isLoopback(ipOf(address))) {
      throw new CoterieError("BAD_FORMAT", "the peer sent no address that can be dialled");
    }
    if (this.#deps.budget.permitUnproven(address)) return address;
    throw new CoterieError("OVERLOADED", "too many dials to addresses that members claim");
  }

  /** Uses a port for several peers that are connected at about the same time, before routers forget it. */
  #observe(relayed: Connection): Promise<ObservedPort> {
    const nowMs = this.#deps.clock.monotonicMs();
    if (this.#observed === undefined || this.#observed.untilMs <= nowMs) {
      const port = this.#observePort(relayIn(relayed.remoteAddr));
      this.#observed = { port, untilMs: nowMs + netLimits.punchPortMs };
      port.catch(() => (this.#observed = undefined)); // those who wait get the error
    }
    return this.#observed.port;
  }

  /** Dials the relay from a new port, and resets the connection, so that the port can be used at once. */
  async #observePort(relay: PeerId = ""): Promise<ObservedPort> {
    const { peers, random } = this.#deps;
    const dialled = peers
      .connections(relay)
      .find(
        (each) => each.direction === "outbound" && !peers.isPunched(each) && !peers.isProxied(each),
      );
    const listener = dialled && bareAddress(dialled.remoteAddr);
    if (listener === undefined) {
      throw new CoterieError("UNREACHABLE", "the relay cannot see this node's public address");
    }
    const port = portMin + Math.floor(random.float() * portCount);
    const connection = await this.#dial(`${listener}/p2p/${relay}`, port);
    try {
      return { port, address: await peers.observedAddress(connection, this.#signal()) };
    } finally {
      connection.abort(new Error("no longer needed"));
    }
  }

  async #dial(
    address: string,
    localPort: number,
    part?: "initiator" | "responder",
  ): Promise<Connection> {
    const { clock, node, peers, stopping } = this.#deps;
    const { upgrader, transportManager } = node.services.inner;
    const [tcp] = transportManager.getTransports() as [Transport];
    // the signal also ends the connection later, so it must not time out then
    const late = new AbortController();
    const cancel = clock.after(netLimits.dialMs, () => late.abort());
    const options = { localPort, timeout: netLimits.punchConnectMs }; // of `net.connect`
    try {
      const connection = await tcp.dial(multiaddr(address), {
        ...options,
        signal: AbortSignal.any([stopping, late.signal]),
        upgrader: part === "responder" ? respondingUpgrader(upgrader) : upgrader,
      });
      if (part !== undefined) peers.addPunched(connection);
      return connection;
    } finally {
      cancel();
    }
  }
}
