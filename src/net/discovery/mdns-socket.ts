/**
 * Multicast DNS on some interfaces of one address family. By itself, `multicast-dns` only sends along the default route.
 *
 * A membership outlives its interface and counts towards the socket's limit. Node cannot name an interface that is gone, so the only
 * sure way to leave its group is to close the socket.
 */
import { createSocket, type Socket } from "node:dgram";
import { BlockList } from "node:net";
import { promisify } from "node:util";
import multicastDns, { type MulticastDNS } from "multicast-dns";
import { toCoterieError } from "../../core/errors.ts";
import type { Log } from "../../core/ports.ts";
import { errnoOf } from "../../host/files.ts";
import { type InterfaceAddress, interfaceAddresses } from "../interfaces.ts";
import { zoneOf } from "../../host/platform/network/routing.ts";

/** RFC 6762, section 3. */
const families = {
  IPv4: { type: "udp4", ip: "224.0.0.251", interface: "0.0.0.0" },
  IPv6: { type: "udp6", ip: "ff02::fb", interface: "::" },
} as const;

type Send = (done: (error: Error | null) => void) => void;

type Family = keyof typeof families;

/** The interfaces that one socket serves. */
export type LinkGroup = { readonly family: Family; readonly links: readonly InterfaceAddress[] };

/** Linux allows an IPv4 socket 20 memberships (`igmp_max_memberships`). */
const linksPerSocketMax = 20;

/** Divides the current interfaces among as few sockets as possible. */
export function linkGroups(): LinkGroup[] {
  return (["IPv4", "IPv6"] as const).flatMap((family) => {
    const groups = Map.groupBy(linksOf(family), (_link, at) => Math.floor(at / linksPerSocketMax));
    return Array.from(groups.values(), (links) => ({ family, links }));
  });
}

/** One address of each interface. Loopback is only for a machine that has no others. */
function linksOf(family: Family): InterfaceAddress[] {
  const all = interfaceAddresses().filter((each) => each.family === family);
  const links = [...Map.groupBy(all, ({ name }) => name).values()].map(([first]) => first!);
  const external = links.filter(({ internal }) => !internal);
  return external.length > 0 || family === "IPv6" ? external : links;
}

export class MdnsSocket {
  readonly dns: MulticastDNS;
  readonly links: readonly InterfaceAddress[];
  readonly #family: Family;
  readonly #socket: Socket;
  readonly #log: Log;
  /** The interface is an option of the socket, so packets are sent one after another. */
  #sent: Promise<void>;

  constructor({ family, links }: LinkGroup, log: Log) {
    const { type } = families[family];
    this.links = links;
    this.#family = family;
    this.#log = log;
    this.#socket = createSocket({ type, reuseAddr: true, ipv6Only: family === "IPv6" });
    this.dns = multicastDns({ ...families[family], socket: this.#socket, multicast: false });
    this.dns.once("ready", () => this.join());
    this.#sent = new Promise((resolve) => this.dns.once("ready", resolve));
  }

  /** Joins the multicast group wherever the socket is not a member. Returns false if it has no room for a membership. */
  join(): boolean {
    for (const link of this.links) {
      try {
        this.#socket.addMembership(families[this.#family].ip, localAddress(link));
      } catch (error) {
        const errno = errnoOf(error);
        // systems differ in how they report an existing membership
        if (errno === "EADDRINUSE" || errno === "EADDRNOTAVAIL") continue;
        this.#logFailure(link, error);
        if (errno === "ENOBUFS" || errno === "ENOMEM") return false;
      }
    }
    return true;
  }

  /** The interfaces on which a packet from this IP may have arrived. Linux also delivers those of other sockets' interfaces. */
  linksTo(sender: string): InterfaceAddress[] {
    const [ip = "", zone] = sender.split("%");
    const links = linksOf(this.#family);
    const near = links.filter((link) =>
      zone === undefined ? isInSubnet(ip, link) : zone === zoneOf(link),
    );
    return near.length > 0 ? near : links;
  }

  sendOn(links: readonly InterfaceAddress[], send: Send): void {
    for (const link of links) this.#sent = this.#sent.then(() => this.#sendOn(link, send));
  }

  async #sendOn(link: InterfaceAddress, send: Send): Promise<void> {
    try {
      this.#socket.setMulticastInterface(localAddress(link));
      this.#socket.setMulticastTTL(255);
      await promisify(send)();
    } catch (error) {
      this.#logFailure(link, error);
    }
  }

  #logFailure({ name }: InterfaceAddress, error: unknown): void {
    const { message: reason } = toCoterieError(error);
    this.#log.debug("cannot use mDNS on an interface", { name, reason });
  }
}

/** Names an interface as the multicast options of a socket expect it. */
function localAddress(link: InterfaceAddress): string {
  return link.family === "IPv4" ? link.address : `::%${zoneOf(link)}`;
}

function isInSubnet(ip: string, { address, cidr, family }: InterfaceAddress): boolean {
  const type = family === "IPv4" ? "ipv4" : "ipv6";
  const subnet = new BlockList();
  subnet.addSubnet(address, Number(cidr?.split("/")[1] ?? 0), type);
  return subnet.check(ip, type);
}
