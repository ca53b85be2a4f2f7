import type { Connection, Transport } from "@libp2p/interface";
import type { Metrics } from "../../../core/ports.ts";

/** Counts dials in the transport, since kad-dht, discovery and relaying bypass `Dialer`. */
export function countedTransport<Components>(
  create: (components: Components) => Transport,
  metrics: Metrics,
): (components: Components) => Transport {
  return (components) => {
    const transport = create(components);
    const dial = transport.dial.bind(transport);
    transport.dial = async (address, options): Promise<Connection> => {
      try {
        const connection = await dial(address, options);
        metrics.count("net.dials_ok");
        return connection;
      } catch (error) {
        metrics.count("net.dials_failed");
        throw error;
      }
    };
    return transport;
  };
}
