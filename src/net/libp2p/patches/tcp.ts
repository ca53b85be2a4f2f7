/**
 * Adds link-local addresses to `@libp2p/tcp` 11.0. An IPv6 zone only has a meaning on one machine, so addresses carry none: a dial
 * tries every interface.
 */
import type { AddressInfo, Server, Socket } from "node:net";
import type { Listener, Transport } from "@libp2p/interface";
import { multiaddr, type Multiaddr } from "@multiformats/multiaddr";
import { addressAt, ipOf, isUnspecified, needsZone } from "../../addresses.ts";
import { advertisedIps, interfaceAddresses } from "../../interfaces.ts";
import { zoneOf } from "../../../host/platform/network/routing.ts";

/** The options are passed on to `net.connect`. */
type Connect = (address: Multiaddr, options: object) => Promise<Socket>;

export function withLinkLocal(transport: Transport): Transport {
  const createListener = transport.createListener.bind(transport);
  transport.createListener = (options) => patchListener(createListener(options));
  const inside = transport as unknown as Record<"_connect", Connect>;
  const connect = inside["_connect"].bind(transport);
  inside["_connect"] = async (address, options) => {
    const ip = ipOf(address.toString());
    if (!needsZone(ip)) return connect(address, options);
    const links = interfaceAddresses().filter((each) => needsZone(each.address));
    const tries = links.map((link) =>
      connect(address, { ...options, host: `${ip}%${zoneOf(link)}` }),
    );
    const first = await Promise.any(tries);
    for (const other of tries)
      other.then(
        (socket) => socket === first || socket.destroy(),
        () => undefined,
      );
    return first;
  };
  return transport;
}

function patchListener(listener: Listener): Listener {
  const { server } = listener as unknown as { readonly server: Server };
  server.prependListener("connection", (socket) => {
    Object.defineProperty(socket, "remoteAddress", { value: socket.remoteAddress?.split("%")[0] });
  });
  const getAddrs = listener.getAddrs.bind(listener);
  listener.getAddrs = () => {
    const bound = server.address() as AddressInfo | null;
    if (bound === null || !isUnspecified(bound.address)) return getAddrs();
    return advertisedIps(bound.family).map((ip) => multiaddr(addressAt(ip, bound.port)));
  };
  return listener;
}
