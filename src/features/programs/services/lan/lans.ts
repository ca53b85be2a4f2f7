/**
 * Recognizes the LAN that a user has let in. An IP address is not enough, since a café may hand out the same one as the router at home.
 * The consent therefore names the machine, the subnet, and the hardware address of the router.
 */
import { BlockList, isIPv4 } from "node:net";
import { type Static, Type } from "typebox";
import { encodeUtf8 } from "../../../../core/codec.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { sha256 } from "../../../../core/identity.ts";
import { readMachineId } from "../../../../host/platform/machine-id.ts";
import {
  carrierChangesOf,
  hardwareAddressOf,
  type Link,
  promptLookup,
  routerOf,
} from "../../../../host/platform/network/link-router.ts";
import { interfaceAddresses, leadsToGuests } from "../../../../net/interfaces.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { serviceLimits } from "../limits.ts";

export const Lan = Type.Object({
  /** A hash of the ids of the machine and of the Coterie network. */
  machine: Type.String(),
  /** Such as 192.168.1.0/24. */
  subnet: Type.String({ pattern: String.raw`^(\d{1,3}\.){3}\d{1,3}/\d{1,2}$` }),
  /** The router's hardware address; the interface's name for a bridge to this machine's own guests; otherwise `?` and the count of carrier changes. */
  link: Type.String(),
});
export type Lan = Static<typeof Lan>;

/** False for a LAN without a visible router, which looks like any other with its subnet. */
export function isRecognizable({ link }: Lan): boolean {
  return !link.startsWith("?");
}

export function isInSubnet(ip: string, subnet: string): boolean {
  const [network = "", bits] = subnet.split("/");
  const list = new BlockList();
  list.addSubnet(network, Number(bits));
  return list.check(ip);
}

const privateSubnets = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "169.254.0.0/16"];

/** The neighbours of a public address are strangers, and a wildcard would cover every network. */
export function isLanAddress(host: string): boolean {
  return isIPv4(host) && privateSubnets.some((subnet) => isInSubnet(host, subnet));
}

export function lanAddressHint(): string {
  const own = interfaceAddresses().flatMap(({ address }) => (isLanAddress(address) ? address : []));
  return own.length > 0 ? `this machine has ${own.join(", ")}` : "this machine is on no LAN now";
}

type LansDeps = Pick<FeatureContext, "clock" | "network">;

export class Lans {
  readonly #deps: LansDeps;
  readonly #recent = new Map<string, { readonly atMs: number; readonly lan: Promise<Lan> }>();
  #machine: string | undefined;

  constructor(deps: LansDeps) {
    this.#deps = deps;
  }

  get machine(): string {
    const { id } = this.#deps.network;
    this.#machine ??= sha256(encodeUtf8(`coterie/lan ${id.toHex()} ${readMachineId()}`)).toHex();
    return this.#machine;
  }

  /** The LAN that an address of this machine is on now. Rejects `NO_ADDRESS` if it is absent, or its router does not answer. */
  at(host: string): Promise<Lan> {
    const lan = this.#read(host);
    this.#recent.set(host, { atMs: this.#deps.clock.wallMs(), lan });
    return lan;
  }

  /** As `at`, but reuses a recent answer. Its age is by the wall clock, which also runs while the machine sleeps. */
  recentlyAt(host: string): Promise<Lan> {
    const known = this.#recent.get(host);
    const ageMs = Math.abs(this.#deps.clock.wallMs() - (known?.atMs ?? 0));
    return known && ageMs < serviceLimits.lanFreshMs ? known.lan : this.at(host);
  }

  /** The addresses that this machine has in the LAN's subnet now. */
  addressesIn({ subnet }: Lan): string[] {
    return interfaceAddresses().flatMap(({ address }) =>
      isInSubnet(address, subnet) ? address : [],
    );
  }

  async #read(host: string): Promise<Lan> {
    const found = interfaceAddresses().find(({ address }) => address === host);
    if (!found?.cidr) {
      throw new CoterieError("NO_ADDRESS", `this machine does not have the address ${host} now`, {
        hint: lanAddressHint(),
      });
    }
    const mask = found.netmask.split(".").map(Number);
    const network = host.split(".").map((byte, at) => Number(byte) & mask[at]!);
    const subnet = found.cidr.replace(host, network.join("."));
    // Linux lists an address with a label as `eth0:1`, but its routes and neighbours under `eth0`.
    const link = { address: host, name: found.name.replace(/:.*/, "") };
    return { machine: this.machine, subnet, link: await this.#identify(link) };
  }

  async #identify(link: Link): Promise<string> {
    const router = await routerOf(link);
    // The count reveals a change of cable or access point between two checks.
    if (router === undefined)
      return leadsToGuests(link.name) ? link.name : `?${await carrierChangesOf(link)}`;
    for (let tries = 0; tries < serviceLimits.lanRouterTries; tries++) {
      const hardware = await hardwareAddressOf(router, link);
      if (hardware !== undefined) return hardware;
      if (tries === 0) promptLookup(router, link);
      await this.#deps.clock.sleep(serviceLimits.lanRouterRetryMs);
    }
    throw new CoterieError("NO_ADDRESS", `the router ${router} does not answer`, {
      hint: "a LAN is recognized by its router; check the connection, and try again",
    });
  }
}
