import type { Connection, MultiaddrConnection, Transport } from "@libp2p/interface";
import type { Metrics } from "../../core/ports.ts";
import { peerIn } from "../addresses.ts";
import type { Handshake, Handshakes } from "../connections/handshakes.ts";
import { observedUpgrader } from "./observed-upgrader.ts";
import { trafficOf } from "./socket-counters.ts";

/** Counts and watches dials in the transport, since kad-dht, discovery and relaying bypass `Dialer`. */
export function watchedTransport<Components>(
  create: (components: Components) => Transport,
  { handshakes, metrics }: { readonly handshakes: Handshakes; readonly metrics: Metrics },
): (components: Components) => Transport {
  return (components) => {
    const transport = create(components);
    const dial = transport.dial.bind(transport);
    transport.dial = async (address, options): Promise<Connection> => {
      const silence = new AbortController();
      let socket: MultiaddrConnection | undefined;
      const handshake: Handshake = {
        peer: peerIn(address),
        bytesRead: () => (socket === undefined ? 0 : trafficOf(socket).bytesIn),
        abort: (reason) => silence.abort(reason),
      };
      handshakes.begin(handshake);
      try {
        const connection = await dial(address, {
          ...options,
          signal: AbortSignal.any([options.signal, silence.signal]),
          upgrader: observedUpgrader(options.upgrader, (opened) => (socket = opened)),
        });
        handshakes.end(handshake, "connected");
        metrics.count("net.dials_ok");
        return connection;
      } catch (error) {
        handshakes.end(handshake, "failed");
        metrics.count("net.dials_failed");
        throw error;
      }
    };
    return transport;
  };
}
