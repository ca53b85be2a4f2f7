/** The mesh settings of the daemon's gossipsub router, including those that it leaves at the library's defaults. */
import type { GossipSubComponents, GossipsubOpts } from "@chainsafe/libp2p-gossipsub";
import { createGossipRouter } from "../../../../src/net/libp2p/gossipsub.ts";

type GossipSettings = Required<
  Pick<GossipsubOpts, "D" | "Dlo" | "Dhi" | "Dout" | "heartbeatInterval" | "pruneBackoff">
>;

// a router that is never started needs nothing but a logger
const components = { logger: { forComponent: () => undefined } } as unknown as GossipSubComponents;

export const gossipSettings: GossipSettings = (
  createGossipRouter(components) as unknown as { readonly opts: GossipSettings }
).opts;
