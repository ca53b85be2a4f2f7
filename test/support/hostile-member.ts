/** A member with a network of its own instead of a daemon, which can send whatever it likes. */
import { publicKeyOf } from "../../src/core/ids.ts";
import type { Gate } from "../../src/core/ports.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { type RunningNet, startNet } from "../../src/net/network.ts";
import { systemClock, systemRandom } from "../../src/host/system.ts";
import { joinNode, type LoadedNode, loadNode } from "../../src/daemon/setup.ts";
import { GateSession } from "../../src/trust/gate.ts";
import { signJoinRequest } from "../../src/trust/invitation.ts";
import { Roster } from "../../src/trust/roster.ts";
import { silentLog } from "../../harness/silent-log.ts";

/** The gate of a newcomer that has a ticket, and admits everybody. */
function memberGate({ identity, network, invitation }: LoadedNode): Gate {
  const roster = new Roster(network.id);
  const request = signJoinRequest(invitation!, network.id, identity);
  return {
    open: (peer) => {
      const deps = { roster, self: identity.publicKey, request, issuer: undefined };
      const session = new GateSession({ ...deps, nowMs: Date.now() }, publicKeyOf(peer));
      return {
        start: () => session.start(),
        receive: (frame) => {
          const step = session.receive(frame);
          if ("send" in step) return step.send;
          if (step.result.admitted) roster.add(step.result.statements);
          return undefined;
        },
      };
    },
  };
}

/** Joins with the ticket. */
export async function startHostileMember(
  dataDir: string,
  ticket: string,
): Promise<{ net: RunningNet; node: LoadedNode }> {
  await joinNode({ dataDir, ticket });
  const node = await loadNode(dataDir);
  const { identity, network, bootstrap, paths } = node;
  const net = await startNet({
    identity,
    network,
    listen: ["/ip4/127.0.0.1/tcp/0"],
    rendezvousPort: false,
    bootstrap,
    mdns: false,
    connectionsWanted: 20,
    connectionsMax: 100,
    addressBookFile: paths.addresses,
    gate: memberGate(node),
    faults: false,
    clock: systemClock,
    random: systemRandom,
    log: silentLog,
    metrics: createMetrics(),
  });
  return { net, node };
}
