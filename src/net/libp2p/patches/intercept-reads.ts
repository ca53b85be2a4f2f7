/** For injected faults only: libp2p has no hook between a socket and the encryption of its connection. */
import type { MultiaddrConnection, Transport, Upgrader } from "@libp2p/interface";
import { Socket } from "node:net";
import type { PeerId } from "../../../core/ports.ts";
import { peerOf } from "../../addresses.ts";
import { observedUpgrader } from "../observed-upgrader.ts";

/** libp2p's TCP connection with members that its interface does not declare; a test checks them. */
export type RawConnection = MultiaddrConnection & {
  onData(data: Uint8Array): void;
  onTransportClosed(error?: Error): void;
  sendPause(): void;
  sendResume(): void;
};

export type Reads = Pick<
  RawConnection,
  "onData" | "onTransportClosed" | "sendPause" | "sendResume"
>;

/** Returns the methods that were replaced. */
export function interceptReads(connection: Reads, instead: Reads): Reads {
  const raw = {
    onData: connection.onData.bind(connection),
    onTransportClosed: connection.onTransportClosed.bind(connection),
    sendPause: connection.sendPause.bind(connection),
    sendResume: connection.sendResume.bind(connection),
  };
  Object.assign(connection, instead);
  return raw;
}

/**
 * Hides the peer's FIN or reset from a TCP connection until the returned function is called. Even a paused socket reports them,
 * and libp2p then aborts the connection directly.
 */
export function hideRemoteClose(connection: object): () => void {
  const raw = connection as RawConnection & { readonly socket?: unknown };
  const { socket } = raw;
  if (!(socket instanceof Socket)) return () => undefined;
  const emit = socket.emit.bind(socket);
  const hidden: (() => void)[] = [];
  socket.emit = (event: string, ...args: unknown[]): boolean => {
    const isRemoteClose = raw.status === "open" && ["end", "error", "close"].includes(event);
    if (!isRemoteClose) return emit(event, ...args);
    hidden.push(() => void emit(event, ...args));
    return true;
  };
  return () => {
    Reflect.deleteProperty(socket, "emit");
    for (const report of hidden.splice(0)) report();
  };
}

type Shaper = {
  adopt(connection: RawConnection): void;
  untilReachable(peer: PeerId | undefined, signal: AbortSignal): Promise<void>;
};

/** A transport with every connection under the control of the shaper, if there is one. */
export function shapedTransport<Components>(
  makeTransport: (components: Components) => Transport,
  shaper: Shaper | undefined,
): (components: Components) => Transport {
  if (shaper === undefined) return makeTransport;
  return (components) => {
    const transport = makeTransport(components);
    const dial = transport.dial.bind(transport);
    const createListener = transport.createListener.bind(transport);
    transport.dial = async (address, options) => {
      await shaper.untilReachable(peerOf(address), options.signal);
      return dial(address, { ...options, upgrader: shapingUpgrader(options.upgrader, shaper) });
    };
    transport.createListener = (options) =>
      createListener({ ...options, upgrader: shapingUpgrader(options.upgrader, shaper) });
    return transport;
  };
}

function shapingUpgrader(upgrader: Upgrader, shaper: Shaper): Upgrader {
  return observedUpgrader(upgrader, (socket) => shaper.adopt(socket as RawConnection));
}
