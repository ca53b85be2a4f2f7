/** The model of a roaming test: places, the members in them, and their addresses. It does no I/O. */
import type { NatKind } from "../../testnet/lab/netns/nat.ts";

export type ProxyKind = "squid" | "dante";

/** A reverse proxy on the first member's machine, which must be `forwarded` or `tunnelled`. */
export type Website = {
  readonly server: "nginx" | "caddy";
  /** The website takes port 443. This says whether port 4001 leads to the peer port as well. */
  readonly hasPeerPort: boolean;
};

/** A LAN with a router. What a place lets through is in `rules.ts`, and what follows from that in `oracle.ts`. */
export type Place = {
  readonly name: string;
  /** Without NAT, the hosts have public addresses. */
  readonly nat: NatKind;
  /** A `filtered` router lets in only answers. */
  readonly ipv6: "none" | "filtered" | "open";
  /** An office's router forwards nothing, not even DNS. It runs this proxy instead. */
  readonly proxy?: ProxyKind;
  /** How often the router has got a new public address, and has rebooted. */
  readonly renewals: number;
  readonly reboots: number;
};

/** A place, and the last number of an address there. */
export type Location = { readonly place: number; readonly host: number };

/**
 * A `laptop` has the default settings. The others listen on port 4001, an `ipv4-server` only on IPv4. A `forwarded` server announces
 * port 443 of its router, and a `tunnelled` one that of a rented host, to which it runs `ssh -R`.
 */
export type Role = "laptop" | "server" | "ipv4-server" | "forwarded" | "tunnelled";

export type Member = {
  readonly role: Role;
  readonly at: Location;
  /** A member that comes home gets its first address again. */
  readonly home: Location;
  readonly state: "running" | "asleep" | "stopped";
};

/** Indexes of two members, the lower one in `a`. */
export type Pair = { readonly a: number; readonly b: number };

export type World = {
  readonly places: readonly Place[];
  /** The first member invites the others, which must be able to dial it at the start. At most one is `tunnelled`. */
  readonly members: readonly Member[];
  readonly website?: Website;
  /** True if all members use the public DHT. Only the simulator sets this. */
  readonly hasPublicDht?: boolean;
  readonly blocks: readonly Pair[];
  /** The next host number to give out. */
  readonly nextHost: number;
};

export type PlaceLayout = Pick<Place, "name" | "nat" | "proxy"> & Partial<Pick<Place, "ipv6">>;
export type MemberLayout = { readonly role: Role; readonly place: number };

const firstHost = 10;

export function createWorld(
  places: readonly PlaceLayout[],
  members: readonly MemberLayout[],
): World {
  return {
    places: places.map((place) => ({ ipv6: "none", ...place, renewals: 0, reboots: 0 })),
    members: members.map(({ role, place }, index) => {
      const home = { place, host: firstHost + index };
      return { role, at: home, home, state: "running" };
    }),
    blocks: [],
    nextHost: firstHost + members.length,
  };
}

export function allPairs({ members }: World): Pair[] {
  return members.flatMap((_member, b) => Array.from({ length: b }, (_, a) => ({ a, b })));
}

/** The members that form one of these pairs with `member`. */
export function partnersOf(pairs: readonly Pair[], member: number): number[] {
  return pairs.filter(({ a, b }) => a === member || b === member).map(({ a, b }) => a + b - member);
}

/** The index of the member behind the tunnel, or -1. */
export function tunnelledMember({ members }: World): number {
  return members.findIndex(({ role }) => role === "tunnelled");
}

export const serverPort = 4001;
export const httpsPort = 443;
export const gatewayHost = 1;
export const websiteName = "home.example.org";

/** The port of the announced IP that leads to the peer port. */
export function announcedPort({ website }: World): number | undefined {
  if (website === undefined) return httpsPort;
  return website.hasPeerPort ? serverPort : undefined;
}

/** The ports that a router or a tunnel passes on to the server's machine. */
export function forwardedPorts(world: World): { outer: number; inner: number }[] {
  const outer = announcedPort(world);
  return [
    ...(outer === undefined ? [] : [{ outer, inner: serverPort }]),
    ...(world.website === undefined ? [] : [{ outer: httpsPort, inner: httpsPort }]),
  ];
}

/** The index of the only place with a proxy, or -1. */
export function officeOf({ places }: World): number {
  return places.findIndex(({ proxy }) => proxy !== undefined);
}

export function isInOffice(world: World, member: number): boolean {
  return world.members[member]?.at.place === officeOf(world);
}

/** libp2p takes the ranges for documentation for private, so public addresses are ordinary ones. No packet leaves the namespaces. */
export const tunnelHostIp = "11.0.0.250";

export function routerIp({ places }: World, place: number): string {
  return `11.0.${places[place]!.renewals}.${place + 1}`;
}

export function routerIpv6(place: number): string {
  return `2a00::${place + 1}`;
}

/** Different homes use the same private networks, as real ones do. */
export function hostIp({ places }: World, { place, host }: Location): string {
  const isPublic = places[place]!.nat === "none";
  return isPublic ? `11.${place + 1}.0.${host}` : `192.168.${place % 2}.${host}`;
}

export function hostIpv6({ place, host }: Location): string {
  return `2a00:${place + 1}::${host}`;
}

export function announcedIp(world: World, { role, at }: Member): string | undefined {
  if (role === "forwarded") return routerIp(world, at.place);
  return role === "tunnelled" ? tunnelHostIp : undefined;
}

export function worldLines(world: World): string[] {
  const members = world.members.map(({ role, at, state }, index) => {
    const { name, nat, ipv6, proxy } = world.places[at.place]!;
    const access = proxy === undefined ? `NAT ${nat}, IPv6 ${ipv6}` : `only ${proxy}`;
    const place = `${name} (router ${routerIp(world, at.place)}, ${access})`;
    return `node-${index}: ${role}, ${state}, ${hostIp(world, at)} in ${place}`;
  });
  const { website } = world;
  if (website !== undefined)
    members.push(`website: ${website.server}, peer port ${announcedPort(world) ?? "closed"}`);
  if (world.hasPublicDht) members.push("all use the public DHT");
  return [...members, ...world.blocks.map(({ a, b }) => `blocked: ${a}-${b}`)];
}
