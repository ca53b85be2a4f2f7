/** A node of signed gossipsub with its defaults, on loopback. */
import { type GossipSub, gossipsub } from "@chainsafe/libp2p-gossipsub";
import { identify } from "@libp2p/identify";
import { noise } from "@libp2p/noise";
import { tcp } from "@libp2p/tcp";
import { yamux } from "@libp2p/yamux";
import { multiaddr } from "@multiformats/multiaddr";
import { createLibp2p, type Libp2p } from "libp2p";

/** Listens on the first port, and dials the others. */
export async function startGossipsub(
  ports: readonly string[],
  { emitSelf }: { readonly emitSelf: boolean },
): Promise<Libp2p<{ pubsub: GossipSub }>> {
  const [own = "", ...others] = ports.map((port) => `/ip4/127.0.0.1/tcp/${port}`);
  const node = await createLibp2p({
    addresses: { listen: [own] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionManager: { inboundConnectionThreshold: 100 },
    services: { identify: identify(), pubsub: gossipsub({ emitSelf }) },
  });
  node.services.pubsub.subscribe("bench");
  for (const address of others) await node.dial(multiaddr(address));
  return node;
}
