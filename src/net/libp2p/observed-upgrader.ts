import type { MultiaddrConnection, Upgrader } from "@libp2p/interface";

/** Returns an upgrader that shows each socket to `observe` before its handshake. */
export function observedUpgrader(
  upgrader: Upgrader,
  observe: (socket: MultiaddrConnection) => void,
): Upgrader {
  const observed = <Method extends "upgradeInbound" | "upgradeOutbound">(method: Method) =>
    ((socket: MultiaddrConnection, options: never) => {
      observe(socket);
      return upgrader[method](socket, options);
    }) as Upgrader[Method];
  return {
    createInboundAbortSignal: (signal) => upgrader.createInboundAbortSignal(signal),
    getConnectionEncrypters: () => upgrader.getConnectionEncrypters(),
    getStreamMuxers: () => upgrader.getStreamMuxers(),
    upgradeInbound: observed("upgradeInbound"),
    upgradeOutbound: observed("upgradeOutbound"),
  };
}
