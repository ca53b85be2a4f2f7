/**
 * The router of a home: the node behind it has a private address, and others see that of the router. Both kinds let in only answers,
 * that is packets from addresses and ports to which the node has sent something (RFC 4787 and RFC 5382, "address and port-dependent
 * filtering"). They differ in the ports that others see:
 *
 * - `easy`: the same port for everything that leaves from one port of the node. Two such nodes can reach each other by hole punching.
 * - `hard`: another port for each destination. Nobody can know it in advance, so such nodes need a relay.
 */
import { InvalidArgumentError } from "commander";
import { natKinds } from "../record/schema.ts";
import { type Endpoint, readEndpoints, writeDestination, writeSource } from "./packets.ts";

export type NatKind = (typeof natKinds)[number];

/** Kinds such as `none,easy`. Throws an error for the option `--nat`. */
export function parseNat(text: string): NatKind[] {
  return text.split(",").map((word) => {
    const kind = natKinds.find((known) => known === word);
    if (kind !== undefined) return kind;
    throw new InvalidArgumentError(`It must be a list of ${natKinds.join(", ")}.`);
  });
}

type Mapping = {
  readonly inside: Endpoint;
  readonly port: number;
  /** Endpoints that may answer. */
  readonly remotes: Set<string>;
};

/** Routers give out other ports to other programs meanwhile, so the first one is not the node's own. */
const portMin = 20_000;
const portCount = 40_000;
/** A router with more forgets the oldest. */
const mappingsMax = 20_000;

export class Nat {
  readonly #kind: Exclude<NatKind, "none">;
  /** Address of the router, as four numbers. */
  readonly #address: string;
  readonly #random: () => number;
  readonly #byInside = new Map<string, Mapping>();
  readonly #byPort = new Map<string, Mapping>();

  constructor(kind: Exclude<NatKind, "none">, address: string, random: () => number = Math.random) {
    this.#kind = kind;
    this.#address = address;
    this.#random = random;
  }

  /** Gives a packet of the node the router's address and a port. Returns false for protocols without ports. */
  leave(packet: Buffer): boolean {
    const found = readEndpoints(packet);
    if (found === undefined) return false;
    const { protocol, source, destination } = found;
    const remote = nameOf(destination);
    const inside = `${protocol} ${nameOf(source)}${this.#kind === "hard" ? ` ${remote}` : ""}`;
    const mapping = this.#byInside.get(inside) ?? this.#add(protocol, inside, source);
    mapping.remotes.add(remote);
    writeSource(packet, { address: this.#address, port: mapping.port });
    return true;
  }

  /** Gives an answer the address and port of the node. Returns false for packets that nobody has asked for. */
  enter(packet: Buffer): boolean {
    const found = readEndpoints(packet);
    if (found === undefined) return false;
    const { protocol, source, destination } = found;
    const mapping = this.#byPort.get(`${protocol} ${destination.port}`);
    if (mapping === undefined || !mapping.remotes.has(nameOf(source))) return false;
    writeDestination(packet, mapping.inside);
    return true;
  }

  #add(protocol: number, name: string, inside: Endpoint): Mapping {
    const [oldest] = this.#byInside;
    if (oldest !== undefined && this.#byInside.size >= mappingsMax) {
      const [key, { port: freed }] = oldest;
      this.#byInside.delete(key);
      this.#byPort.delete(`${key.split(" ")[0]} ${freed}`);
    }
    let port: number;
    do port = portMin + Math.floor(this.#random() * portCount);
    while (this.#byPort.has(`${protocol} ${port}`));
    const mapping = { inside, port, remotes: new Set<string>() };
    this.#byInside.set(name, mapping);
    this.#byPort.set(`${protocol} ${port}`, mapping);
    return mapping;
  }
}

function nameOf({ address, port }: Endpoint): string {
  return `${address}:${port}`;
}
