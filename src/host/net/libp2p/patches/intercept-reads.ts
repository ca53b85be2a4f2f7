/** For injected faults only: libp2p has no hook between a socket and the encryption of its connection. */
import type { MultiaddrConnection, Transport, Upgrader } from "@libp2p/interface";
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

type Shaper = { adopt(connection: RawConnection): void };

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
    transport.dial = (address, options) =>
      dial(address, { ...options, upgrader: shapingUpgrader(options.upgrader, shaper) });
    transport.createListener = (options) =>
      createListener({ ...options, upgrader: shapingUpgrader(options.upgrader, shaper) });
    return transport;
  };
}

function shapingUpgrader(upgrader: Upgrader, shaper: Shaper): Upgrader {
  return observedUpgrader(upgrader, (socket) => shaper.adopt(socket as RawConnection));
}
