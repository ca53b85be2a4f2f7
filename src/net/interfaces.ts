/** The network interfaces of this machine, ranked by how likely other machines can reach them. */
import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";
import { mainInterface } from "../host/platform/network/routing.ts";
import { ipOf, isLoopback } from "./addresses.ts";

export type InterfaceAddress = NetworkInterfaceInfo & { readonly name: string };

/** Interfaces that lead to containers and virtual machines on this host. */
const guestName =
  /^(?:docker|br-|veth|virbr|cni|podman|lx[cd]|vmnet|vboxnet|flannel|cali|bridge1\d\d)/i;
/** macOS gives these link-local addresses, although they lead to no LAN. */
const systemName = /^(?:utun|awdl|llw|anpi)/;

export function leadsToGuests(name: string): boolean {
  return guestName.test(name);
}

export function isLinkLocal(ip: string): boolean {
  return ip.startsWith("fe80:") || ip.startsWith("169.254.");
}

/** Lasts for one turn of the event loop. libp2p asks several times for each new connection, and the system answers slowly. */
let remembered: readonly InterfaceAddress[] | undefined;

/** All addresses, the best first. */
export function interfaceAddresses(): readonly InterfaceAddress[] {
  if (remembered === undefined) setImmediate(() => (remembered = undefined));
  return (remembered ??= readAddresses());
}

function readAddresses(): InterfaceAddress[] {
  const all = Object.entries(networkInterfaces()).flatMap(([name, found = []]) =>
    found.map((info) => ({ ...info, name })),
  );
  const main = mainInterface();
  const drawbacks = (each: InterfaceAddress): boolean[] => [
    isLoopback(each.address),
    each.name !== main && guestName.test(each.name),
    each.name !== main && each.address.endsWith(".1"), // this host is probably the gateway of guests
    isLinkLocal(each.address),
    each !== all.find(({ name, family }) => name === each.name && family === each.family),
    each.name !== main,
  ];
  const rank = (each: InterfaceAddress): number =>
    drawbacks(each).reduce((sum, applies) => 2 * sum + Number(applies), 0);
  return all.toSorted((a, b) => rank(a) - rank(b));
}

/** The IPs to advertise for a wildcard listener. Link-local ones count only on a LAN that has no others. */
export function advertisedIps(family: string): string[] {
  const all = interfaceAddresses();
  const isBareLan = (name: string): boolean =>
    !guestName.test(name) &&
    !systemName.test(name) &&
    all.every((each) => each.name !== name || isLinkLocal(each.address));
  return all
    .filter(
      (each) => each.family === family && (!isLinkLocal(each.address) || isBareLan(each.name)),
    )
    .map(({ address }) => address);
}

/** Returns a sort key for this node's addresses. Those that are on no interface, such as a router's, come first. */
export function addressRanking(): (address: string) => number {
  const ips = interfaceAddresses().map(({ address }) => address);
  return (address) => (isLoopback(ipOf(address)) ? ips.length : ips.indexOf(ipOf(address)));
}
