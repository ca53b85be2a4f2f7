/**
 * Shapes links between network namespaces: latency, jitter, loss, rate limits, stalls and resets for all packets, also those of
 * programs under test; and is the router of nodes behind NAT. Kernels can do this with `netem` and `nftables`, which many systems lack.
 *
 * What a node sends over a shaped link leaves through a VXLAN device, which puts each packet in a UDP datagram to this process. It
 * sends the datagram on, later or never, and the VXLAN device of the other node unpacks it. Other packets go through the bridge, and
 * the kernel alone.
 */
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { CommandContext } from "../../../src/cli/context.ts";
import { appliedLinksPath, readRecord } from "../record/testnet.ts";
import {
  addressOf,
  macOf,
  routerAddressOf,
  switchAddress,
  underlayAddressOf,
  vxlanPort,
} from "./namespaces.ts";
import { Nat } from "./nat.ts";
import { destinationOf, writeChecksums, writeMac } from "./packets.ts";
import { ShapedLink } from "./shaped-link.ts";
import { switchedText } from "./shaping.ts";

/** The kernel may send many at once. */
const receiveBufferBytes = 4 * 1024 * 1024;

/** What the record says about packets. */
type Rules = {
  /** Shaped links by `from>to`. */
  readonly links: ReadonlyMap<string, ShapedLink>;
  /** Of nodes behind a router, by the router's address. */
  readonly nats: readonly (readonly [string, Nat] | undefined)[];
  /** Nodes by the addresses at which others reach them. */
  readonly indexOf: ReadonlyMap<string, number>;
};

type Forward = (packet: Buffer, to: number) => void;

/** Prints `ready`, and runs until it is killed. SIGHUP makes it read the record again. */
export async function runSwitch(
  { out }: CommandContext,
  { dir }: { readonly dir: string },
): Promise<void> {
  const { nodes } = readRecord(dir).record;
  const underlay = new Map(nodes.map(({ index }) => [underlayAddressOf(index), index]));
  const macs = nodes.map(({ index }) => Buffer.from(macOf(index).replaceAll(":", ""), "hex"));
  const senders = await Promise.all([...underlay.keys()].map(connectedTo));
  const forward: Forward = (packet, to) => {
    senders[to]!.send(packet, () => undefined); // the node may be gone
  };
  let rules = readRules(forward, dir);
  process.on("SIGHUP", () => (rules = readRules(forward, dir, rules)));
  const socket = createSocket("udp4");
  socket.on("message", (packet, { address }) => {
    const { links, nats, indexOf } = rules;
    const from = underlay.get(address);
    const to = indexOf.get(destinationOf(packet));
    if (from === undefined || to === undefined) return; // such as the private address behind a router
    if (nats[from]?.[1].leave(packet) === false || nats[to]?.[1].enter(packet) === false) return;
    writeMac(packet, macs[to]!);
    writeChecksums(packet);
    const link = links.get(`${from}>${to}`);
    if (link === undefined) forward(packet, to);
    else link.send(packet, performance.now());
  });
  socket.bind(vxlanPort, switchAddress);
  await once(socket, "listening");
  socket.setRecvBufferSize(receiveBufferBytes);
  await out.printLine("ready");
  await once(socket, "close");
}

/** Routers keep their mappings until their address changes. */
function readRules(forward: Forward, dir: string, before?: Rules): Rules {
  const { record } = readRecord(dir);
  const links = record.links.map(({ from, to, shape }) => {
    const delivery = {
      onward: (packet: Buffer) => forward(packet, to),
      back: (packet: Buffer) => forward(packet, from),
    };
    return [`${from}>${to}`, new ShapedLink(shape, delivery)] as const;
  });
  const nats = record.nodes.map((node) => {
    const kind = record.netns?.nat?.[node.index] ?? "none";
    const address = routerAddressOf(node);
    const known = before?.nats[node.index];
    if (kind === "none") return undefined;
    if (known?.[0] === address) return known;
    return [address, new Nat(kind, address)] as const;
  });
  const reachedAt = record.nodes.map((node) => nats[node.index]?.[0] ?? addressOf(node));
  writeFileSync(appliedLinksPath(dir), switchedText(record));
  return {
    links: new Map(links),
    nats,
    indexOf: new Map(reachedAt.map((address, index) => [address, index])),
  };
}

/** Without an address in each call, sending takes much less time. */
async function connectedTo(address: string): Promise<Socket> {
  const socket = createSocket("udp4");
  socket.connect(vxlanPort, address);
  await once(socket, "connect");
  socket.on("error", () => undefined); // the node may be gone
  return socket;
}
