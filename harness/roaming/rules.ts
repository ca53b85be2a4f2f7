/**
 * The nftables rules of routers and hosts. Each member sends with a TTL of its own, which identifies it even behind NAT. A block drops
 * by TTL, so it follows a member that moves, and spares others behind the same router.
 */
import { forwardedPorts, hostIp, partnersOf, type World } from "./world.ts";

/** Linux keeps the source port where it can, which allows hole punching. `fully-random` takes another port for each connection. */
const translations = {
  none: [],
  easy: ["oifname eth0 meta nfproto ipv4 masquerade"],
  hard: ["oifname eth0 meta nfproto ipv4 masquerade fully-random"],
} as const;

export function routerRules(world: World, place: number): string {
  const { nat, ipv6, reboots, renewals, proxy } = world.places[place]!;
  if (proxy !== undefined) return table({ "filter hook forward priority 0": ["drop"] });
  const forwards = world.members
    .filter(({ role, at }) => role === "forwarded" && at.place === place)
    .flatMap(({ at }) =>
      forwardedPorts(world).map(
        ({ outer, inner }) =>
          `iifname eth0 tcp dport ${outer} dnat ip to ${hostIp(world, at)}:${inner}`,
      ),
    );
  const onlyAnswers = (family: string): string[] => [
    `meta nfproto ${family} ct state invalid drop`,
    `meta nfproto ${family} iifname eth0 ct state new drop`,
  ];
  return table({
    // In a new zone, the router knows none of its earlier connections.
    "filter hook prerouting priority raw": [`ct zone set ${reboots + renewals}`],
    "nat hook prerouting priority -100": forwards,
    "nat hook postrouting priority 100": translations[nat],
    "filter hook forward priority 0": [
      "ct status dnat accept",
      ...(nat === "none" ? [] : onlyAnswers("ipv4")),
      ...(ipv6 === "open" ? [] : onlyAnswers("ipv6")),
    ],
    // Closed ports and vanished hosts stay silent, which is the harder case for a dialler.
    "filter hook input priority 0": ["iifname eth0 meta l4proto { tcp, udp } drop"],
    "filter hook output priority 0": [
      "icmp type destination-unreachable drop",
      "icmpv6 type destination-unreachable drop",
    ],
  });
}

export function memberRules({ blocks }: World, member: number): string {
  const ranges = partnersOf(blocks, member).map(
    (other) => `${ttlOf(other) - hopsMax}-${ttlOf(other)}`,
  );
  return table({
    "filter hook input priority 0": ranges.flatMap((range) => [
      `ip ttl ${range} drop`,
      `ip6 hoplimit ${range} drop`,
    ]),
  });
}

const hopsMax = 3;

/** All of these TTLs stay above the default of 64, with which routers send. */
export function ttlOf(member: number): number {
  return 64 + (hopsMax + 1) * (member + 1);
}

/** A script that replaces all rules in one transaction. The keys are the types of the chains. */
function table(chains: Readonly<Record<string, readonly string[]>>): string {
  const lines = Object.entries(chains).flatMap(([type, rules], index) => [
    `add chain inet roaming chain${index} { type ${type}; }`,
    ...rules.map((rule) => `add rule inet roaming chain${index} ${rule}`),
  ]);
  return ["add table inet roaming", "flush table inet roaming", ...lines, ""].join("\n");
}
