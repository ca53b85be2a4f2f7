/**
 * Where packets go in the world of a roaming plan, as harness/roaming/rules.ts has it for real routers. It goes by IPs alone, and shares
 * no rule with the oracle.
 */
import { ipOf, isLoopback, isWeb, portOf } from "../../src/net/addresses.ts";
import {
  announcedPort,
  hostIp,
  hostIpv6,
  isInOffice,
  type Member,
  partnersOf,
  routerIp,
  serverPort,
  tunnelHostIp,
  type World,
} from "../../harness/roaming/world.ts";

export type Route = {
  readonly to: number;
  /** The port on the machine that the packets reach, or `web` for the WebSocket listener behind its website. */
  readonly port: number | "web";
  /** The IP at which that machine sees the dialler. */
  readonly seenAs: string;
  readonly delayMs: number;
  /** An open connection carries packets only while its route has the same identity: the same ends, and routers that remember it. */
  readonly identity: string;
};

const lanDelayMs = 1;

export class Routers {
  /** Grows with each change, so that connections need not look up their routes for each packet. */
  version = 0;
  /** True if a split drops what one member sends to another. The routes stay as they are. */
  isCut: (from: number, to: number) => boolean = () => false;
  #world: World;
  #unplugged: readonly number[] = [];
  #tunnelRestarts = 0;
  /** The latency from each place to the backbone. */
  readonly #uplinksMs: readonly number[];

  constructor(world: World, uplinksMs: readonly number[]) {
    this.#world = world;
    this.#uplinksMs = uplinksMs;
  }

  get world(): World {
    return this.#world;
  }

  /** `unplugged` are the members that have no carrier although they are awake. */
  change(world: World, unplugged: readonly number[] = []): void {
    this.#world = world;
    this.#unplugged = unplugged;
    this.version++;
  }

  restartTunnel(): void {
    this.#tunnelRestarts++;
    this.version++;
  }

  /** The IPs of a member's interface, IPv4 first. */
  ipsOf(member: number): string[] {
    const { at, state } = this.#member(member);
    if (state === "asleep" || this.#unplugged.includes(member)) return [];
    const hasIpv6 = this.#world.places[at.place]!.ipv6 !== "none";
    return [hostIp(this.#world, at), ...(hasIpv6 ? [hostIpv6(at)] : [])];
  }

  /** Returns undefined if the packets are dropped. */
  find(from: number, address: string): Route | undefined {
    const ip = ipOf(address);
    if (isWeb(address)) return this.#toWebsite(from);
    if (isLoopback(ip) || this.ipsOf(from).includes(ip))
      return { to: from, port: portOf(address), seenAs: ip, delayMs: 0, identity: "local" };
    const to = this.#world.members.findIndex((_, member) => this.#answersAt(from, member, ip));
    if (to >= 0) return this.#route(from, to, portOf(address), ip.includes(":"));
    const isForwarded =
      portOf(address) === announcedPort(this.#world) && ip === this.#frontIp(from);
    if (!isForwarded) return undefined;
    const route = this.#route(from, 0, serverPort, false);
    return route && ip === tunnelHostIp ? { ...route, seenAs: "127.0.0.1" } : route;
  }

  /** Hole punching works between two places unless one of them takes another port for each connection. */
  punch(from: number, to: number): Route | undefined {
    const [here, there] = [this.#member(from).at.place, this.#member(to).at.place];
    const isHard = [here, there].some((place) => this.#world.places[place]!.nat === "hard");
    return here === there || isHard ? undefined : this.#route(from, to, 0, false);
  }

  /** With UDP, it takes two such routers to prevent that. */
  punchUdp(from: number, to: number): Route | undefined {
    const [here, there] = [this.#member(from).at.place, this.#member(to).at.place];
    const isHard = [here, there].every((place) => this.#world.places[place]!.nat === "hard");
    return here === there || isHard ? undefined : this.#route(from, to, 0, false);
  }

  #member(index: number): Member {
    return this.#world.members[index]!;
  }

  /** True if packets to the IP reach this member's own interface. */
  #answersAt(from: number, to: number, ip: string): boolean {
    if (!this.ipsOf(to).includes(ip)) return false;
    const { place } = this.#member(to).at;
    if (place === this.#member(from).at.place) return true;
    const { nat, ipv6 } = this.#world.places[place]!;
    return ip.includes(":") ? ipv6 === "open" : nat === "none";
  }

  /** The IP whose ports lead to the first member. A router does not forward for its own LAN. */
  #frontIp(from: number): string | undefined {
    const { role, at } = this.#member(0);
    if (role === "tunnelled") return tunnelHostIp;
    const isOutside = role === "forwarded" && at.place !== this.#member(from).at.place;
    return isOutside ? routerIp(this.#world, at.place) : undefined;
  }

  #toWebsite(from: number): Route | undefined {
    if (this.#frontIp(from) === undefined) return undefined;
    // The office's proxy sends packets of its own, which no rule stops.
    return isInOffice(this.#world, from)
      ? this.#between(from, 0, "web", false)
      : this.#route(from, 0, "web", false);
  }

  #route(from: number, to: number, port: Route["port"], isIpv6: boolean): Route | undefined {
    const isLan = this.#member(from).at.place === this.#member(to).at.place;
    const leavesOffice = !isLan && [from, to].some((member) => isInOffice(this.#world, member));
    const isBlocked = partnersOf(this.#world.blocks, from).includes(to);
    return leavesOffice || isBlocked ? undefined : this.#between(from, to, port, isIpv6);
  }

  #between(from: number, to: number, port: Route["port"], isIpv6: boolean): Route | undefined {
    const ownIp = this.ipsOf(from)[Number(isIpv6)];
    if (ownIp === undefined || this.ipsOf(to).length === 0) return undefined;
    const ends = [this.#member(from).at, this.#member(to).at];
    const [here, there] = ends.map(({ place }) => place) as [number, number];
    if (here === there && this.#member(to).role !== "tunnelled")
      return { to, port, seenAs: ownIp, delayMs: lanDelayMs, identity: JSON.stringify(ends) };
    const { places } = this.#world;
    const isTranslated = here !== there && !isIpv6 && places[here]!.nat !== "none";
    const tunnel = this.#member(to).role === "tunnelled" ? this.#tunnelRestarts : 0;
    return {
      to,
      port,
      seenAs: isTranslated ? routerIp(this.#world, here) : ownIp,
      delayMs: this.#uplinksMs[here]! + this.#uplinksMs[there]!,
      identity: JSON.stringify([ends, places[here], places[there], tunnel]),
    };
  }
}
