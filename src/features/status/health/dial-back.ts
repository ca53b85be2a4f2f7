/** A node that cannot dial its inviter, as a server cannot dial a laptop behind NAT, is admitted once the inviter dials it. */
import { isPrivateIp } from "@libp2p/utils";
import type { PeerId } from "../../../core/ports.ts";

/** Adds the command that dials this node to the general advice, or replaces that if one of the node's own `addresses` is public. */
export function withDialBack(general: string, self: PeerId, addresses: readonly string[]): string {
  const listeners = addresses.flatMap((address) => {
    const [, kind, host, port] = /^\/(\w+)\/([^/]+)\/tcp\/(\d+)\/p2p\/\w+$/.exec(address) ?? [];
    return host === undefined ? [] : { host: kind === "ip6" ? `[${host}]` : host, port, ip: host };
  });
  // A name is never private. Many homes have no IPv6, so it comes last.
  const open = listeners.filter(({ ip }) => isPrivateIp(ip) !== true);
  const best = open.find(({ host, ip }) => host === ip) ?? open[0];
  const port = (best ?? listeners[0])?.port;
  if (port === undefined) return general;
  const command = `coterie ping ${self} --address ${best?.host ?? "HOST"}:${port} -c 1`;
  const there = "on the member that made the ticket";
  return best === undefined
    ? `${general}; if this machine can be reached as HOST, dial it instead, ${there}: ${command}`
    : `${there}, with its daemon running, dial this machine: ${command}`;
}
