/**
 * Two members of one network and a node of another, which only mDNS can connect, and a stranger who records all packets
 * and asks a lot. Runs in a network namespace of its own and prints a `LocalNetwork` as JSON.
 */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import multicastDns from "multicast-dns";
import { identityFromSeed, sha256 } from "../../../src/core/identity.ts";
import type { Log } from "../../../src/core/ports.ts";
import { createMetrics } from "../../../src/host/observability/metrics.ts";
import { startNet } from "../../../src/net/network.ts";
import { systemClock, systemRandom } from "../../../src/host/system.ts";

export type LocalNetwork = {
  /** Connections of the two members and of the node of the other network. */
  readonly connections: readonly number[];
  /** All packets before the stranger asked, in hexadecimal. */
  readonly packets: readonly string[];
  /** Answers to 200 questions of the stranger. */
  readonly answered: number;
};

const log: Log = {
  error: console.error,
  warn: console.error,
  info: () => {},
  debug: () => {},
  trace: () => {},
  child: () => log,
};
const [folder = ""] = process.argv.slice(2);

function start(name: string, networkName: string) {
  const id = sha256(Buffer.from(networkName));
  return startNet({
    identity: identityFromSeed(sha256(Buffer.from(name))),
    network: { id, name: networkName, secret: id, epoch: 1 },
    listen: ["/ip4/127.0.0.1/tcp/0"],
    rendezvousPort: false,
    bootstrap: [],
    mdns: true,
    connectionsWanted: 20,
    connectionsMax: 100,
    addressBookFile: join(folder, `${name}.json`),
    faults: false,
    clock: systemClock,
    random: systemRandom,
    log,
    metrics: createMetrics(),
  });
}

const socket = createSocket({ type: "udp4", reuseAddr: true });
const packets: string[] = [];
let answers = 0;
socket.on("message", (bytes) => packets.push(bytes.toHex()));
const stranger = multicastDns({ socket });
stranger.on("response", () => answers++);
await once(stranger, "ready");
const nodes = [await start("a", "ours"), await start("c", "theirs"), await start("b", "ours")];
while (nodes[0]?.connected().length === 0) await sleep(20);
const before = { packets: [...packets], answers };
for (let asked = 0; asked < 200; asked++) {
  stranger.query(`${systemRandom.bytes(16).toHex()}._coterie._udp.local`, "TXT");
}
const deadlineMs = performance.now() + 15_000;
while (answers === before.answers && performance.now() < deadlineMs) await sleep(20);
await sleep(1_000); // none of the others may come
const seen: LocalNetwork = {
  connections: nodes.map((node) => node.connected().length),
  packets: before.packets,
  answered: answers - before.answers,
};
console.log(JSON.stringify(seen));
stranger.destroy();
await Promise.all(nodes.map((node) => node.stop()));
