/**
 * Builds a world from the namespaces of a testnet: first those of the members, then one router for each place, then the tunnel's host.
 * The testnet's bridge is the Internet, and each place has another bridge as its LAN. The kernel does all routing and NAT.
 */
import {
  configureNetwork,
  dropDevice,
  enterNamespaceWords,
  type Env,
  runWithInput,
} from "../../testnet/lab/netns/namespaces.ts";
import { memberRules, routerRules, ttlOf } from "./rules.ts";
import {
  gatewayHost,
  hostIp,
  hostIpv6,
  routerIp,
  routerIpv6,
  tunnelHostIp,
  tunnelledMember,
  type World,
} from "./world.ts";

const routerSettings = `
echo 1 > /proc/sys/net/ipv4/ip_forward
echo 1 > /proc/sys/net/ipv6/conf/all/forwarding
echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad
`;

/** Hosts get no link-local address, since it never changes and would hide a new address from their LAN. */
function hostSettings(member: number): string {
  return `
ip link set eth0 addrgenmode none
echo ${ttlOf(member)} > /proc/sys/net/ipv4/ip_default_ttl
echo ${ttlOf(member)} > /proc/sys/net/ipv6/conf/eth0/hop_limit
`;
}

export function tunnelHostIndex({ members, places }: World): number {
  return members.length + places.length;
}

export class Wiring {
  readonly #holderPid: number;
  readonly #env: Env;
  /** The last script of each namespace and tool. Repeating one would disturb hosts that a step does not concern. */
  readonly #applied = new Map<string, string>();

  constructor(holderPid: number, env: Env) {
    this.#holderPid = holderPid;
    this.#env = env;
  }

  /** Words before a command that run it in a namespace. */
  within(index: number): string[] {
    return enterNamespaceWords(this.#holderPid, index);
  }

  async build(world: World): Promise<void> {
    await Promise.all(world.places.map((_, place) => this.#addPlace(world, place)));
    await Promise.all(world.members.map((_, member) => this.#sh(member, hostSettings(member))));
    // Daemons would advertise the address of this device, which only routers need here.
    await Promise.all(
      world.members.map((_, member) => this.#ip(member, [`link delete ${dropDevice}`])),
    );
    await this.#sh(tunnelHostIndex(world), hostSettings(tunnelledMember(world)));
    await this.apply(world);
  }

  /** Changes the addresses, routes and rules that differ from the last call. */
  async apply(world: World): Promise<void> {
    const { members, places } = world;
    const ports = members.map(({ at }, index) => `link set port-${index} master lan-${at.place}`);
    await this.#ip(undefined, ports);
    const hosts = [
      ...members.map((_, index) => ({
        lines: memberLines(world, index),
        rules: memberRules(world, index),
      })),
      ...places.map((_, place) => ({
        lines: uplinkLines(world, routerIp(world, place), place),
        rules: routerRules(world, place),
      })),
      // TTLs do not pass through the tunnel, so its host applies the server's blocks.
      {
        lines: uplinkLines(world, tunnelHostIp),
        rules: memberRules(world, tunnelledMember(world)),
      },
    ];
    await Promise.all(
      hosts.map(async ({ lines, rules }, index) => {
        await this.#runIfChanged(index, ["nft", "-f", "-"], rules);
        await this.#runIfChanged(index, ["ip", "-batch", "-"], `${lines.join("\n")}\n`);
      }),
    );
  }

  setCarrier(members: readonly number[], state: "up" | "down"): Promise<void> {
    return this.#ip(
      undefined,
      members.map((member) => `link set port-${member} ${state}`),
    );
  }

  async #addPlace(world: World, place: number): Promise<void> {
    const router = world.members.length + place;
    const gateway = { place, host: gatewayHost };
    const others = [...world.places.keys()].filter((other) => other !== place);
    await this.#sh(router, routerSettings);
    await this.#ip(router, [
      `link add lan type veth peer name gateway-${place} netns ${this.#holderPid}`,
      "link set lan up",
      `address add ${hostIp(world, gateway)}/24 dev lan`,
      `address add ${hostIpv6(gateway)}/64 dev lan nodad`,
      `address add ${routerIpv6(place)}/64 dev eth0 nodad`,
      ...others.map(
        (other) => `route add ${hostIpv6({ place: other, host: 0 })}/64 via ${routerIpv6(other)}`,
      ),
    ]);
    await this.#ip(undefined, [
      `link add lan-${place} up type bridge mcast_snooping 0`,
      `link set gateway-${place} master lan-${place} up`,
    ]);
  }

  #sh(index: number, script: string): Promise<void> {
    return runWithInput([...this.within(index), "sh", "-e"], script, this.#env);
  }

  #ip(index: number | undefined, lines: readonly string[]): Promise<void> {
    return configureNetwork(this.#holderPid, index, lines, this.#env);
  }

  async #runIfChanged(index: number, words: readonly string[], script: string): Promise<void> {
    const key = `${index} ${words[0]}`;
    if (this.#applied.get(key) === script) return;
    await runWithInput([...this.within(index), ...words], script, this.#env);
    this.#applied.set(key, script);
  }
}

function memberLines(world: World, member: number): string[] {
  const { at } = world.members[member]!;
  const gateway = { place: at.place, host: gatewayHost };
  const ipv6 = [
    `address add ${hostIpv6(at)}/64 dev eth0 nodad`,
    `route replace ::/0 via ${hostIpv6(gateway)}`,
  ];
  return [
    "address flush dev eth0",
    "neighbour flush dev eth0",
    `address add ${hostIp(world, at)}/24 dev eth0`,
    `route replace default via ${hostIp(world, gateway)}`,
    ...(world.places[at.place]!.ipv6 === "none" ? ["route replace unreachable ::/0"] : ipv6),
  ];
}

/** Connects a router or the tunnel's host to the Internet, where packets for private addresses vanish. */
function uplinkLines(world: World, ip: string, ownPlace?: number): string[] {
  const routes = [...world.places.keys()]
    .filter((place) => place !== ownPlace && world.places[place]!.nat === "none")
    .map(
      (place) =>
        `route replace ${hostIp(world, { place, host: 0 })}/24 via ${routerIp(world, place)}`,
    );
  return [
    "address flush dev eth0 to 0.0.0.0/1",
    `address add ${ip}/16 dev eth0`,
    `route replace default dev ${dropDevice}`,
    ...routes,
  ];
}
