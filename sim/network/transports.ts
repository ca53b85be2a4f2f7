/** Opens simulated connections: over TCP, through a relay, or by hole punching. */
import { CoterieError } from "../../src/core/errors.ts";
import type { PeerId } from "../../src/core/ports.ts";
import { addressAt, isWeb, relayedAddress } from "../../src/net/addresses.ts";
import { netLimits } from "../../src/net/limits.ts";
import { relayedProtocol, relayProtocol } from "../../src/net/nat/messages.ts";
import { DhtError } from "../../src/net/public-dht/causes.ts";
import { Connection } from "../transport/sim-connection.ts";
import { passGates } from "../trust.ts";
import type { Direction } from "../transport/wires.ts";
import type { RoutedNet } from "./routed-net.ts";
import type { Route } from "./routers.ts";
import { type Link, SwarmConnection } from "./swarm-connection.ts";

/** A way to a process that has accepted a socket or a stream. */
export type Socket = Link & {
  readonly listener: RoutedNet;
  /** Where the dialler and the listener see each other. */
  readonly addresses: readonly [string, string];
  /** Called with the dialler's end before the handshake. */
  onConnection?(here: SwarmConnection): void;
};

const handshakeRoundTrips = 3;
const firstRetransmitMs = 200;
const clientPort = 50_000;

/** Throws `UNREACHABLE` or `TIMEOUT`. */
export async function connectTcp(
  net: RoutedNet,
  address: string,
  withinMs: number,
  signal?: AbortSignal,
): Promise<Socket> {
  const { index, routers, all } = net.machine;
  const found = routers.find(index, address);
  const route =
    found && (routers.isCut(index, found.to) || routers.isCut(found.to, index)) ? undefined : found;
  if (route === undefined && routers.ipsOf(index).length === 0)
    throw new CoterieError("UNREACHABLE", "no route");
  await net.clock.sleep(route === undefined ? withinMs : 2 * route.delayMs, signal);
  if (route === undefined) throw new CoterieError("TIMEOUT", "the peer did not answer in time");
  const listener = all[route.to]!.listenerAt(route.port, address.startsWith("/ip6/"));
  if (listener === undefined) throw new CoterieError("UNREACHABLE", "connection refused");
  const seenAt = isWeb(address)
    ? `/ip4/127.0.0.1/tcp/${clientPort}/ws`
    : addressAt(route.seenAs, clientPort);
  const link = linkOver(net, route, () => routers.find(index, address));
  return { ...link, listener, addresses: [address, seenAt] };
}

/** Both ends must be running. Throws `TIMEOUT`. */
export async function punchTcp(net: RoutedNet, listener: RoutedNet): Promise<Socket> {
  const { index, routers } = net.machine;
  const there = routers.punch(index, listener.machine.index);
  const back = routers.punch(listener.machine.index, index);
  if (there === undefined || back === undefined) {
    await net.clock.sleep(netLimits.punchConnectMs);
    throw new CoterieError("TIMEOUT", "the peer did not answer in time");
  }
  const addresses = [
    addressAt(back.seenAs, clientPort),
    addressAt(there.seenAs, clientPort),
  ] as const;
  const link = linkOver(net, there, () => routers.punch(index, listener.machine.index));
  const onConnection = (here: SwarmConnection): void => {
    net.overlay.peers.addPunched(here);
    listener.overlay.peers.addPunched(here.other);
  };
  return { ...link, listener, addresses, onConnection };
}

/** Throws a `DhtError`. */
export function punchUdp(net: RoutedNet, listener: RoutedNet): Socket {
  const { index, routers } = net.machine;
  const find = (): Route | undefined => routers.punchUdp(index, listener.machine.index);
  const there = find();
  const back = routers.punchUdp(listener.machine.index, index);
  if (there === undefined || back === undefined) throw new DhtError("punchFailed");
  const sourceOf = ({ seenAs }: Route): string => `/ip4/${seenAs}/udp/${clientPort}`;
  return { ...linkOver(net, there, find), listener, addresses: [sourceOf(back), sourceOf(there)] };
}

function linkOver(net: RoutedNet, route: Route, findAgain: () => Route | undefined): Link {
  const { routers } = net.machine;
  let checked = { version: -1, passes: true };
  const passes = (): boolean => {
    if (checked.version !== routers.version)
      checked = { version: routers.version, passes: findAgain()?.identity === route.identity };
    return checked.passes;
  };
  return { delayMs: route.delayMs, passes, hops: [net.machine.index, route.to] };
}

/** Asks the peer of a direct connection to relay, as nat/relay-transport.ts does. Throws `UNREACHABLE`. */
export async function connectRelayed(
  first: SwarmConnection,
  peer: PeerId,
  signal: AbortSignal,
): Promise<Socket> {
  const relay = first.other.end.owner as RoutedNet;
  const second = await first.call("relay", () => relay.overlay.peers.directPath(peer), signal);
  if (second === undefined)
    throw new CoterieError("UNREACHABLE", "the relay has no direct path to the peer");
  const legs = [first, first.other, second, second.other];
  const onConnection = (here: SwarmConnection): void => {
    const { other: there } = here;
    const reset = (leg: SwarmConnection, inner: SwarmConnection): void =>
      leg.end.carry("relay reset", undefined, () => inner.end.vanish("the relay reset it"));
    first.carryRelayed(here, relayProtocol, () => here.end.vanish("the relay is gone"));
    first.other.carryRelayed(here, relayProtocol, () => reset(second, there));
    second.carryRelayed(there, relayedProtocol, () => reset(first.other, here));
    second.other.carryRelayed(there, relayedProtocol, () => there.end.vanish("the relay is gone"));
  };
  return {
    delayMs: first.link.delayMs + second.link.delayMs,
    hops: [first, second, second.other].map(({ end }) => (end.owner as RoutedNet).machine.index),
    passes: () => relay.isRunning && legs.every((leg) => !leg.hasEnded && leg.link.passes()),
    listener: second.other.end.owner as RoutedNet,
    addresses: [relayedAddress(relay.self), relayedAddress(relay.self)],
    onConnection,
  };
}

/** Connects and shakes hands, as libp2p/watched-transport.ts does. Without `peer`, any other member will do. */
export async function watchDial(
  net: RoutedNet,
  peer: PeerId | undefined,
  signal: AbortSignal,
  connect: (signal: AbortSignal) => Promise<Socket>,
): Promise<SwarmConnection> {
  const silence = new AbortController();
  const inTime = AbortSignal.any([signal, silence.signal]);
  let answers = 0;
  const handshake = {
    peer,
    bytesRead: () => answers,
    abort: (reason: Error) => silence.abort(reason),
  };
  net.handshakes.begin(handshake);
  try {
    const connection = await shakeHands(net, await connect(inTime), peer, inTime, () => answers++);
    net.handshakes.end(handshake, "connected");
    return connection;
  } finally {
    net.handshakes.end(handshake, "failed");
  }
}

/** Costs both ends CPU time. */
async function shakeHands(
  net: RoutedNet,
  socket: Socket,
  peer: PeerId | undefined,
  signal: AbortSignal,
  onAnswer: () => void,
): Promise<SwarmConnection> {
  const { listener } = socket;
  if (listener === net || listener.self !== (peer ?? listener.self))
    throw new CoterieError("UNREACHABLE", "another peer listens there");
  const here = createEnds(net, socket);
  socket.onConnection?.(here);
  const work = ({ clock, machine }: RoutedNet): void =>
    clock.spend(machine.cpu.handshakeMs / handshakeRoundTrips);
  // The listener only times the handshake; the dialler gives it up.
  let arrivals = 0;
  const accepted = { bytesRead: () => arrivals, abort: (): void => {} };
  const answer = (): void => {
    if (arrivals++ === 0) listener.handshakes.begin(accepted);
    work(listener);
  };
  try {
    for (let round = 0; round < handshakeRoundTrips; round++) {
      work(net);
      await here.call("handshake", answer, signal);
      onAnswer();
    }
    passGates(net, listener);
  } catch (error) {
    here.hasEnded = here.other.hasEnded = true;
    listener.handshakes.end(accepted, "failed");
    throw error;
  }
  listener.handshakes.end(accepted, "connected");
  net.swarm.adopt(here);
  listener.swarm.adopt(here.other);
  here.end.establish();
  return here;
}

/** After a split, packets wait for TCP's next retransmission, whose pauses double. So connections resume at different times. */
function directionOver(net: RoutedNet, link: Link, hops: readonly number[]): Direction {
  const { routers } = net.machine;
  const { wires } = net.internet;
  const isCut = (): boolean => hops.some((to, at) => at > 0 && routers.isCut(hops[at - 1]!, to));
  let isWaiting = false;
  const retransmitAfter = (pauseMs: number): void => {
    isWaiting = true;
    wires.time.after(pauseMs, () => {
      if (isCut()) return retransmitAfter(2 * pauseMs);
      isWaiting = false;
      wires.flowAll();
    });
  };
  return {
    delayMs: link.delayMs,
    jitterMs: link.delayMs / 5,
    resets: 0,
    drops: 0,
    duplicates: 0,
    get blocks(): number {
      if (!isWaiting && isCut()) retransmitAfter(firstRetransmitMs + 2 * link.delayMs);
      return Number(isWaiting || !link.passes());
    },
  };
}

function createEnds(net: RoutedNet, link: Socket): SwarmConnection {
  const { listener, addresses, hops } = link;
  const end = Connection.pair(
    net,
    listener,
    directionOver(net, link, hops),
    directionOver(net, link, hops.toReversed()),
  );
  const here = new SwarmConnection({ end, link, address: addresses[0], direction: "outbound" });
  const there = new SwarmConnection({
    end: end.other,
    link,
    address: addresses[1],
    direction: "inbound",
  });
  here.other = there;
  there.other = here;
  return here;
}
