/** The `PublicDht` of a simulated process. It stands in for notes and punching, and has no keys. */
import type { PeerId } from "../../src/core/ports.ts";
import type { PublicDht } from "../../src/net/public-dht/calls.ts";
import { DhtError } from "../../src/net/public-dht/causes.ts";
import type { RoutedNet } from "./routed-net.ts";
import { punchUdp, watchDial } from "./transports.ts";

const callMs = 2_000;

export function simulatedDht(net: RoutedNet): PublicDht {
  const { all, index, routers } = net.machine;
  return {
    canCall: () => routers.ipsOf(index).length > 0,
    call: async (peer: PeerId) => {
      await net.clock.sleep(callMs);
      const listener = all.find(({ node }) => node.peer === peer)?.net;
      if (listener?.isRunning !== true) throw new DhtError("absent");
      return watchDial(net, peer, net.overlay.stopping, async () => punchUdp(net, listener));
    },
  };
}
