/** A member of a roaming plan: its node, its settings, and the address books that outlast its processes. */
import { reportPresence } from "../../src/daemon/report-presence.ts";
import { addressAt, ipOf, portOf } from "../../src/net/addresses.ts";
import { AddressBook } from "../../src/net/discovery/address-book.ts";
import { ticketAddresses } from "../../src/net/discovery/known-addresses.ts";
import { publishedAddresses } from "../../src/net/discovery/lasting-addresses.ts";
import type { OverlayDeps } from "../../src/net/overlay.ts";
import {
  announcedIp,
  announcedPort,
  httpsPort,
  type Role,
  serverPort,
  websiteName,
} from "../../harness/roaming/world.ts";
import type { Prng } from "../engine/prng.ts";
import { type Process, SimNode, type SimNodeParts } from "../machine/sim-node.ts";
import { RoutedNet } from "./routed-net.ts";
import type { Route, Routers } from "./routers.ts";
import type { SwarmConnection } from "./swarm-connection.ts";

/** The time that the process is busy with each. Whatever arrives meanwhile waits, and so do its timers. */
export type Cpu = { readonly handshakeMs: number; readonly messageMs: number };

type MachineParts = Omit<SimNodeParts, "createNet"> & {
  readonly routers: Routers;
  readonly all: readonly Machine[];
  readonly cpu: Cpu;
};

type Settings = Pick<
  OverlayDeps<SwarmConnection>,
  "book" | "advertised" | "bootstrap" | "announce" | "ownIps" | "rendezvous"
>;

const rendezvousPort = 30_000;

export class Machine {
  readonly index: number;
  readonly node: SimNode;
  readonly routers: Routers;
  readonly all: readonly Machine[];
  readonly cpu: Cpu;
  /** The addresses of the ticket with which it joins. */
  bootstrap: readonly string[] = [];
  readonly #prng: Prng;
  readonly #book = new AddressBook([], () => {});
  readonly #advertised = new AddressBook([], () => {});
  #port = serverPort;

  constructor(parts: MachineParts) {
    this.index = parts.index;
    this.routers = parts.routers;
    this.all = parts.all;
    this.cpu = parts.cpu;
    this.#prng = parts.prng.fork("ports");
    this.node = new SimNode({ ...parts, createNet: (net) => new RoutedNet(net, this) });
    this.node.onStart = (process) => this.#publishAddresses(process);
  }

  /** Undefined while it is stopped. */
  get net(): RoutedNet | undefined {
    return this.node.process?.net as RoutedNet | undefined;
  }

  /** A laptop gets another port each time. */
  start(): void {
    if (this.#role === "laptop") this.#port = 32_768 + this.#prng.below(10_000);
    this.node.start();
  }

  /** How this machine, which must be running, lists a member. */
  statusOf(member: Machine): string {
    return this.node.process!.node.members.status(member.node.peer);
  }

  settings(): Settings {
    const holds = (address: string): boolean =>
      portOf(address) === rendezvousPort && this.#ips().includes(ipOf(address));
    return {
      book: this.#book,
      advertised: this.#advertised,
      bootstrap: this.bootstrap,
      announce: this.#announced(),
      ownIps: this.#role === "ipv4-server" ? ["0.0.0.0"] : ["0.0.0.0", "::"],
      rendezvous: { port: rendezvousPort, fallbackPort: rendezvousPort - 1, holds },
    };
  }

  listenerAt(port: Route["port"], isIpv6: boolean): RoutedNet | undefined {
    const { net } = this;
    if (net?.isRunning !== true || (isIpv6 && this.#role === "ipv4-server")) return undefined;
    return port === "web" || port === this.#port || port === rendezvousPort ? net : undefined;
  }

  listeningAddresses(): string[] {
    return this.#ips().map((ip) => addressAt(ip, this.#port));
  }

  ownAddresses(): string[] {
    return [...this.#announced(), ...this.listeningAddresses()];
  }

  ticket(): string[] {
    return ticketAddresses({
      outside: this.#announced(),
      listening: this.ownAddresses(),
      rendezvous: this.#ips().map((ip) => addressAt(ip, rendezvousPort)),
      self: this.node.peer,
      others: [],
      othersWeb: [],
    });
  }

  get #role(): Role {
    return this.routers.world.members[this.index]!.role;
  }

  #ips(): string[] {
    const all = [...this.routers.ipsOf(this.index), "127.0.0.1", "::1"];
    return this.#role === "ipv4-server" ? all.filter((ip) => !ip.includes(":")) : all;
  }

  #announced(): string[] {
    const { world } = this.routers;
    const ip = announcedIp(world, world.members[this.index]!);
    const port = announcedPort(world);
    if (ip === undefined) return [];
    return [
      ...(port === undefined ? [] : [addressAt(ip, port)]),
      ...(world.website === undefined ? [] : [`/dns/${websiteName}/tcp/${httpsPort}/tls/ws`]),
    ];
  }

  /** As src/daemon/daemon.ts does. */
  #publishAddresses({ admission, node }: Process): void {
    const net = this.net!;
    const { overlay } = net;
    reportPresence(node.members, admission.roster, {
      setPresence: (peer, presence) => overlay.neighbours.setPresence(peer, presence),
      setPublished: (peer, addresses) => overlay.setPublished(peer, addresses),
    });
    net.onOwnAddresses = () =>
      void node.membership.setAddresses(publishedAddresses(net.self, this.ownAddresses()));
    net.onOwnAddresses();
  }
}
