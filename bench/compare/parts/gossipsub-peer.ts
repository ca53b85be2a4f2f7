/** A node of signed gossipsub with its defaults. It publishes each line of its input, and prints each message. Arguments: its port, and those to dial. */
import { createInterface } from "node:readline";
import { gossipsub } from "@chainsafe/libp2p-gossipsub";
import { identify } from "@libp2p/identify";
import { noise } from "@libp2p/noise";
import { tcp } from "@libp2p/tcp";
import { yamux } from "@libp2p/yamux";
import { multiaddr } from "@multiformats/multiaddr";
import { createLibp2p } from "libp2p";

const [own = "", ...others] = process.argv.slice(2).map((port) => `/ip4/127.0.0.1/tcp/${port}`);
const node = await createLibp2p({
  addresses: { listen: [own] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  connectionManager: { inboundConnectionThreshold: 100 },
  services: { identify: identify(), pubsub: gossipsub({ emitSelf: true }) },
});
const { pubsub } = node.services;
pubsub.addEventListener("message", ({ detail }) => process.stdout.write(detail.data));
pubsub.subscribe("bench");
for (const address of others) await node.dial(multiaddr(address));
process.stdout.write("ready\n");
for await (const line of createInterface({ input: process.stdin }))
  await pubsub.publish("bench", Buffer.from(line));
await node.stop();
