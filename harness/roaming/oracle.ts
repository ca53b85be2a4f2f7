/**
 * Decides which members must work together. It looks only at the model, so a daemon cannot lower the bar by failing to connect.
 *
 * 1. A member can dial another if packets get through, and it knows the address. An IP is enough, because of the rendezvous port.
 * 2. Two members must have a direct path if one can dial the other. Hole punching may fail, so it is never required.
 * 3. Two members must work together if they have a direct path, or both have one to the same third member.
 * 4. Members that a chain of direct paths connects learn the latest address that any of them knows of each member, and remember it.
 *    There is no mDNS.
 * 5. From the office, only its LAN and the website can be dialled. A pair that can use TCP must.
 * 6. With the public DHT, a member can dial any that it has heard of in another place, unless both are behind hard NAT.
 */
import {
  allPairs,
  announcedIp,
  announcedPort,
  isInOffice,
  type Location,
  type Pair,
  partnersOf,
  type World,
} from "./world.ts";

export type Expectation = {
  readonly direct: readonly Pair[];
  /** The direct pairs that need neither a WebSocket nor the public DHT. */
  readonly overTcp: readonly Pair[];
  /** These pairs include the direct ones. */
  readonly working: readonly Pair[];
  /** `known[a][b]` is where member `a` last knew member `b` to be. */
  readonly known: readonly (readonly (Sighting | undefined)[])[];
};

/** Of two sightings of a member, the one with the higher count is later. */
type Sighting = Location & { readonly count: number };

/** What members know before they join: where the first one is. */
export function ticketKnowledge({ members }: World): Pick<Expectation, "known"> {
  const founder = { ...members[0]!.at, count: 0 };
  return {
    known: members.map(() => members.map((_, other) => (other === 0 ? founder : undefined))),
  };
}

/** Without `before`, the group has just formed and all addresses are known. */
export function expectationOf(world: World, before?: Pick<Expectation, "known">): Expectation {
  const { members } = world;
  const formed = members.map(() => members.map(({ at }) => ({ ...at, count: 0 })));
  let known: Expectation["known"] = (before?.known ?? formed).map((row, member) =>
    row.with(member, { ...members[member]!.at, count: (row[member]?.count ?? 0) + 1 }),
  );
  let direct = directPairs(world, known);
  // What members learn can connect them to others, who know more.
  for (let pairs = 0; direct.length > pairs; direct = directPairs(world, known)) {
    pairs = direct.length;
    known = afterGossip(known, direct);
  }
  const working = allPairs(world).filter(({ a, b }) =>
    partnersOf(direct, a).some((next) => next === b || partnersOf(direct, b).includes(next)),
  );
  return { direct, overTcp: directPairs(world, known, ["tcp"]), working, known };
}

function afterGossip(known: Expectation["known"], direct: readonly Pair[]): Expectation["known"] {
  return known.map((row, member) => {
    const rows = Array.from(connectedTo(direct, member), (each) => known[each]!);
    return row.map((_, other) => {
      const sightings = rows.flatMap((each) => each[other] ?? []);
      return sightings.toSorted((a, b) => a.count - b.count).at(-1);
    });
  });
}

type Transport = "tcp" | "websocket" | "udp";

function directPairs(
  world: World,
  known: Expectation["known"],
  transports: readonly Transport[] = ["tcp", "websocket", "udp"],
): Pair[] {
  return allPairs(world).filter(({ a, b }) =>
    transports.some(
      (over) =>
        canDial(world, a, b, known[a]![b], over) || canDial(world, b, a, known[b]![a], over),
    ),
  );
}

function canDial(
  world: World,
  from: number,
  to: number,
  knownAt: Location | undefined,
  over: Transport,
): boolean {
  const dialler = world.members[from]!;
  const target = world.members[to]!;
  if (dialler.state !== "running" || target.state !== "running") return false;
  const isWebsite = over === "websocket" && world.website !== undefined && to === 0;
  // The proxy sends packets of its own, which no block matches.
  if (isWebsite && isInOffice(world, from)) return true;
  if (partnersOf(world.blocks, from).includes(to)) return false;
  const isSameLan = dialler.at.place === target.at.place;
  if (!isSameLan && (isInOffice(world, from) || isInOffice(world, to))) return false;
  if (over === "udp") {
    const isHard = [dialler, target].every(({ at }) => world.places[at.place]!.nat === "hard");
    return world.hasPublicDht === true && knownAt !== undefined && !isSameLan && !isHard;
  }
  // Routers do not forward ports for their own LAN (no hairpinning).
  const isHairpin = isSameLan && target.role === "forwarded";
  if (over === "websocket") return isWebsite && !isHairpin;
  const isAnnounced =
    announcedIp(world, target) !== undefined && announcedPort(world) !== undefined;
  if (isAnnounced && !isHairpin) return true;
  if (knownAt?.place !== target.at.place || knownAt.host !== target.at.host) return false;
  const here = world.places[dialler.at.place]!;
  const there = world.places[target.at.place]!;
  const hasIpv6 = here.ipv6 !== "none" && there.ipv6 === "open" && target.role !== "ipv4-server";
  return isSameLan || there.nat === "none" || hasIpv6;
}

/** Returns the member and those that a chain of these pairs connects it to. */
export function connectedTo(direct: readonly Pair[], member: number): Set<number> {
  const found = new Set([member]);
  for (const each of found) for (const next of partnersOf(direct, each)) found.add(next);
  return found;
}
