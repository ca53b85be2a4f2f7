/** When a hole is punched, both ends dial, and libp2p would let both begin the handshake. */
import type { Upgrader } from "@libp2p/interface";

/** Lets the end of a connection that it dialled respond to the handshake. */
export function respondingUpgrader(upgrader: Upgrader): Upgrader {
  const upgradeOutbound: Upgrader["upgradeOutbound"] = (
    connection: Parameters<Upgrader["upgradeOutbound"]>[0],
    options: object,
  ) => {
    connection.direction = "inbound"; // yamux numbers its streams by it
    return upgrader.upgradeOutbound(connection, { ...options, initiator: false } as never);
  };
  return Object.create(upgrader, { upgradeOutbound: { value: upgradeOutbound } }) as Upgrader;
}
