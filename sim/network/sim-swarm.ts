/** The `Swarm` of a simulated process. It stands in for libp2p's dial queue, identify, peer store and FIND_NODE. */
import { raceSignal } from "../../src/core/concurrency.ts";
import { CoterieError } from "../../src/core/errors.ts";
import type { PeerId } from "../../src/core/ports.ts";
import { oldestRelease } from "../../src/core/versions.ts";
import { bareAddress, isRelayed, isWeb, relayedAddress, relayOf } from "../../src/net/addresses.ts";
import { userAgent } from "../../src/net/connections/old-releases.ts";
import { netLimits } from "../../src/net/limits.ts";
import type { RelayQuestion } from "../../src/net/nat/messages.ts";
import { partProtocol, syncProtocol } from "../../src/net/protocol-ids.ts";
import type { DialOptions, Identification, Swarm } from "../../src/net/swarm.ts";
import { timeoutSignal } from "../../src/net/timeout-signal.ts";
import type { Connection } from "../transport/sim-connection.ts";
import type { RoutedNet } from "./routed-net.ts";
import type { SwarmConnection } from "./swarm-connection.ts";
import { connectRelayed, connectTcp, punchTcp, type Socket, watchDial } from "./transports.ts";

type Handlers<Event> = ((event: Event) => void)[];
/** An address, and the peer that is expected there. */
type Target = { readonly address: string; readonly peer: PeerId | undefined };

const netOf = ({ other }: SwarmConnection): RoutedNet => other.end.owner as RoutedNet;

export class SimSwarm implements Swarm<SwarmConnection> {
  readonly #net: RoutedNet;
  readonly #adopted = new WeakMap<Connection, SwarmConnection>();
  #open: SwarmConnection[] = [];
  readonly #onOpen: Handlers<SwarmConnection> = [];
  readonly #onIdentify: Handlers<Identification<SwarmConnection>> = [];
  readonly #onDisconnect: Handlers<PeerId> = [];
  readonly #onClose: Handlers<SwarmConnection> = [];
  /** Dials that are not forced, which others to the same peer or address join. */
  readonly #dials = new Map<string, Promise<SwarmConnection>>();
  #pendingDials = 0;
  /** From identify. These peers are also the routing table. */
  readonly #signed = new Map<PeerId, readonly string[]>();
  /** From answers of the DHT. */
  readonly #claimed = new Map<PeerId, readonly string[]>();
  #relays: readonly PeerId[] = [];

  constructor(net: RoutedNet) {
    this.#net = net;
  }

  connections(peer?: PeerId): SwarmConnection[] {
    return this.#open.filter(({ remotePeer }) => remotePeer === (peer ?? remotePeer));
  }

  onOpen(handler: (connection: SwarmConnection) => void): void {
    this.#onOpen.push(handler);
  }

  onIdentify(handler: (identification: Identification<SwarmConnection>) => void): void {
    this.#onIdentify.push(handler);
  }

  onDisconnect(handler: (peer: PeerId) => void): void {
    this.#onDisconnect.push(handler);
  }

  onClose(handler: (connection: SwarmConnection) => void): void {
    this.#onClose.push(handler);
  }

  async probe(address: string, withinMs: number = netLimits.dialConnectMs): Promise<void> {
    await connectTcp(this.#net, address, withinMs);
  }

  dial(addresses: readonly string[], { signal, force }: DialOptions): Promise<SwarmConnection> {
    const targets = addresses.map(targetOf);
    if (force) return this.#dialInTurn(targets, signal);
    const key = targets[0]!.peer ?? targets[0]!.address;
    const isEnough = ({ direct }: SwarmConnection): boolean => direct || addresses.every(isRelayed);
    const existing = this.connections(key).find(isEnough);
    if (existing !== undefined) return Promise.resolve(existing);
    const dial =
      this.#dials.get(key) ??
      this.#dialInTurn(targets, signal).finally(() => this.#dials.delete(key));
    this.#dials.set(key, dial);
    return raceSignal(dial, signal);
  }

  pendingDials(): number {
    return this.#pendingDials;
  }

  async punch(relayed: SwarmConnection): Promise<void> {
    const signal = timeoutSignal(netLimits.dialMs, this.#net.clock);
    await relayed.call("punch", () => undefined, signal);
    await watchDial(this.#net, relayed.remotePeer, signal, () =>
      punchTcp(this.#net, netOf(relayed)),
    );
  }

  async ping(connection: SwarmConnection, signal?: AbortSignal): Promise<number> {
    const sentAtMs = this.#net.clock.monotonicMs();
    await connection.call("ping", () => undefined, signal);
    return this.#net.clock.monotonicMs() - sentAtMs;
  }

  roundTripMs({ rtt = 0 }: SwarmConnection): number {
    return rtt;
  }

  /** Each message counts as one byte, here and in `onArrival`. */
  bytesSent({ end }: SwarmConnection): number {
    return end.messagesSent;
  }

  onArrival({ end }: SwarmConnection, handler: (bytes: number) => void): void {
    end.onArrival.push(() => handler(1));
  }

  async claimedAddresses(peer: PeerId): Promise<string[]> {
    return this.#dialable(peer);
  }

  async signedAddresses(peer: PeerId): Promise<string[]> {
    return [...(this.#signed.get(peer) ?? [])];
  }

  async findNode(
    peer: PeerId,
    _key: Uint8Array,
    signal: AbortSignal,
  ): Promise<Map<PeerId, string[]> | undefined> {
    const [connection] = this.connections(peer);
    // No simulated group fills a bucket, so every key has the same answer.
    const table = (other: SimSwarm): [PeerId, string[]][] =>
      Array.from(other.#signed.keys(), (each) => [each, other.#dialable(each)]);
    const answer = await connection
      ?.call("find node", () => table(netOf(connection).swarm), signal)
      .catch(() => undefined);
    for (const [each, addresses] of answer ?? [])
      this.#claimed.set(each, [...new Set([...addresses, ...this.#dialable(each)])]);
    return answer && new Map(answer);
  }

  listeningAddresses(): string[] {
    return this.#net.machine.listeningAddresses();
  }

  announceRelays(relays: readonly PeerId[]): void {
    this.#relays = relays;
    this.pushAddresses();
  }

  askRelay(
    connection: SwarmConnection,
    question: RelayQuestion,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { clock, overlay } = netOf(connection);
    const answer = (): Promise<boolean> =>
      overlay.relayAnswers.answer(
        connection.other,
        question,
        timeoutSignal(netLimits.dialMs, clock),
      );
    return connection.call(question.kind, answer, signal);
  }

  askToPart(
    connection: SwarmConnection,
    isReferral: boolean,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { neighbours } = netOf(connection).overlay;
    return connection.call(
      "part",
      () => neighbours.answerPartRequest(connection.other, isReferral),
      signal,
    );
  }

  /** Tells the connected peers this node's addresses. */
  pushAddresses(): void {
    const addresses = this.#ownAddresses();
    for (const connection of this.#open) {
      connection.end.carry("addresses", undefined, () => {
        if (connection.other.end.isOpen)
          netOf(connection).swarm.#identified(connection.other, addresses);
      });
    }
  }

  /** Call this before the end opens. */
  adopt(connection: SwarmConnection): void {
    this.#adopted.set(connection.end, connection);
  }

  opened(end: Connection): void {
    const { clock, handshakes, machine } = this.#net;
    const connection = this.#adopted.get(end)!;
    connection.timeline.open = clock.wallMs();
    end.onArrival.push(() => clock.spend(machine.cpu.messageMs));
    this.#open.push(connection);
    for (const handler of this.#onOpen) handler(connection);
    // This stands in for connections/maintenance.ts.
    let arrivals = 0;
    end.onArrival.push(() => arrivals++);
    const identifying = {
      bytesRead: () => arrivals,
      abort: (reason: Error) => connection.abort(reason),
    };
    handshakes.begin(identifying);
    connection
      .call("identify", () => netOf(connection).swarm.#ownAddresses())
      .finally(() => handshakes.end(identifying, "failed"))
      .then((addresses) => this.#identified(connection, addresses), identifying.abort);
  }

  closed(end: Connection): void {
    const connection = this.#adopted.get(end)!;
    this.#open = this.#open.filter((each) => each !== connection);
    if (this.connections(end.peer).length === 0)
      for (const handler of this.#onDisconnect) handler(end.peer);
    for (const handler of this.#onClose) handler(connection);
    connection.onClosed();
  }

  #ownAddresses(): string[] {
    return [...this.#relays.map(relayedAddress), ...this.#net.machine.ownAddresses()];
  }

  #identified(connection: SwarmConnection, addresses: readonly string[]): void {
    this.#signed.set(connection.remotePeer, addresses);
    this.#claimed.delete(connection.remotePeer);
    const observedAddress = bareAddress(connection.other.remoteAddr);
    const protocols = [syncProtocol, partProtocol];
    const agent = userAgent(oldestRelease, "sim");
    for (const handler of this.#onIdentify)
      handler({ connection, protocols, agent, observedAddress });
  }

  #dialable(peer: PeerId): string[] {
    const all = [...(this.#signed.get(peer) ?? []), ...(this.#claimed.get(peer) ?? [])];
    return [...new Set(all)].filter((each) => !isWeb(each)).slice(0, netLimits.addressesPerPeerMax);
  }

  async #dialInTurn(targets: readonly Target[], signal: AbortSignal): Promise<SwarmConnection> {
    const { overlay } = this.#net;
    const errors: unknown[] = [];
    this.#pendingDials++;
    try {
      for (const target of targets.filter(({ address, peer }) =>
        overlay.budget.allows(address, peer),
      )) {
        signal.throwIfAborted();
        try {
          return await watchDial(this.#net, target.peer, signal, (inTime) =>
            this.#connect(target, inTime),
          );
        } catch (error) {
          errors.push(error);
        }
      }
    } finally {
      this.#pendingDials--;
    }
    throw new AggregateError(errors);
  }

  async #connect({ address, peer }: Target, signal: AbortSignal): Promise<Socket> {
    const relay = relayOf(address);
    if (relay === undefined) return connectTcp(this.#net, address, netLimits.dialConnectMs, signal);
    const first =
      this.#net.overlay.peers.directPath(relay) ?? (await this.#dialRelay(relay, signal));
    if (!first.direct) throw new CoterieError("UNREACHABLE", "the relay needs a relay itself");
    return connectRelayed(first, peer!, signal);
  }

  async #dialRelay(relay: PeerId, signal: AbortSignal): Promise<SwarmConnection> {
    const addresses = this.#dialable(relay).filter((address) => !isRelayed(address));
    if (addresses.length === 0) throw new CoterieError("UNREACHABLE", "the relay has no address");
    const endLookup = this.#net.overlay.budget.lookup();
    const targets = addresses.map((address) => `${address}/p2p/${relay}`);
    return this.dial(targets, { signal, force: false }).finally(endLookup);
  }
}

function targetOf(text: string): Target {
  const [, address = text, peer] = /^(.+)\/p2p\/(\w+)$/.exec(text) ?? [];
  return { address, peer };
}
