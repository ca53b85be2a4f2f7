/** Three connected nodes in this process. State, members and services are real; only the connections are in memory. */
import { onTestFinished } from "vitest";
import { type Config, loadConfig } from "../../../../src/config/config.ts";
import { CoterieError } from "../../../../src/core/errors.ts";
import type { BulkChannel, BulkNet, PeerId } from "../../../../src/core/ports.ts";
import { Services } from "../../../../src/features/programs/services/services.ts";
import {
  channelPair,
  type TunnelChannel,
  tunnelPurpose,
} from "../../../../src/features/programs/services/tunnel.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { stateHash } from "../../../../src/state/storage/fingerprints.ts";
import { ranks } from "../../../../src/trust/statement.ts";
import { testWriter } from "../../../../harness/state.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { createFeatureContext, type TestContext } from "../../../support/feature-context.ts";

export type GatewayOptions = { readonly gateway?: string; readonly answerMs?: number };

/** Named `node-0` to `node-2`, in the order of their peer ids. */
export class Cluster {
  readonly nodes: TestContext[] = [];
  /** Peers that all nodes treat as banned. No event tells them. */
  readonly banned = new Set<PeerId>();
  /** How long it takes to open a tunnel to a peer. */
  readonly openingMs = new Map<PeerId, number>();
  /** Serves the tunnels to each peer. */
  readonly handlers = new Map<PeerId, (channel: TunnelChannel) => void>();
  readonly #inquiries = new Map<PeerId, (channel: TunnelChannel) => void>();
  /** Channels count as closed when the test ends. */
  readonly #onClose: (() => void)[] = [];
  readonly #tunnels: { readonly peers: readonly PeerId[]; readonly channel: TunnelChannel }[] = [];

  static async start(): Promise<Cluster> {
    const cluster = new Cluster();
    onTestFinished(() => cluster.#onClose.forEach((listener) => listener()));
    const identities = ["one", "two", "three"]
      .map((name) => testWriter(name).identity)
      .toSorted((a, b) => (a.peer < b.peer ? -1 : 1));
    for (const [index, identity] of identities.entries()) {
      const config = configOf(index);
      const net = {
        bulk: cluster.#bulkNet(identity.peer),
        isBanned: (peer: PeerId) => cluster.banned.has(peer),
      };
      const context = await createFeatureContext({
        identity,
        rank: index === 0 ? ranks.owner : ranks.member,
        net,
        config: () => config,
      });
      onTestFinished(() => context.stop());
      for (const other of cluster.nodes) {
        const [here, there] = [context.admission.roster, other.admission.roster];
        here.add([...there.statements]);
        there.add([...here.statements]);
        context.net.connect(other.net);
      }
      cluster.nodes.push(context);
    }
    await until("all nodes know each other", () =>
      cluster.nodes.every(({ members }) => {
        return identities.every(
          ({ peer }) => members.status(peer) === "alive" && members.name(peer),
        );
      }),
    );
    for (const { node } of cluster.nodes) {
      const write = node.write.bind(node);
      node.write = async (...options) => {
        const stamp = await write(...options);
        await cluster.#replicated();
        return stamp;
      };
    }
    return cluster;
  }

  peer(index: number): PeerId {
    return this.nodes[index]!.identity.peer;
  }

  /** Starts the services of a node, again if they were stopped. They are stopped after the test. */
  async services(index: number, options: GatewayOptions = {}): Promise<Services> {
    const config = configOf(index, options);
    const services = new Services(
      { ...this.nodes[index]!, config: () => config },
      options.answerMs,
    );
    await services.start();
    onTestFinished(() => services.stop());
    return services;
  }

  /** Closes the tunnels of a node and refuses new ones, as a crash does. Its state stays connected. */
  crash(index: number): void {
    const crashed = this.peer(index);
    this.handlers.delete(crashed);
    this.#inquiries.delete(crashed);
    for (const { peers, channel } of this.#tunnels) {
      if (peers.includes(crashed)) channel.abort(new CoterieError("UNREACHABLE", "crashed"));
    }
  }

  #bulkNet(self: PeerId): BulkNet {
    const handlersOf = (purpose: string) =>
      purpose === tunnelPurpose ? this.handlers : this.#inquiries;
    return {
      open: async (peer, purpose, signal) => {
        await systemClock.sleep(this.openingMs.get(peer) ?? 0, signal);
        const handle = handlersOf(purpose).get(peer);
        if (handle === undefined) throw new CoterieError("UNREACHABLE", "the peer is down");
        const [near, far] = channelPair(peer);
        this.#tunnels.push({ peers: [self, peer], channel: near });
        handle({ ...far, peer: self });
        return Object.assign(near as BulkChannel, { onClose: () => undefined });
      },
      on: (purpose, { handle }) => {
        // No member here is untrusted.
        if (purpose.includes("service-offers")) return () => undefined;
        const onClose = (listener: () => void): void => void this.#onClose.push(listener);
        handlersOf(purpose).set(self, (channel) => handle({ ...channel, onClose } as BulkChannel));
        return () => handlersOf(purpose).delete(self);
      },
    };
  }

  /** So that tests see a write on all nodes as soon as it resolves. */
  #replicated(): Promise<void> {
    return until("all nodes have the same state", () => {
      return new Set(this.nodes.map(({ state }) => stateHash(state).digest)).size === 1;
    });
  }
}

function configOf(index: number, { gateway = "off" }: GatewayOptions = {}): Config {
  const flags = {
    "node.name": `node-${index}`,
    "services.gateway": gateway,
  };
  return loadConfig({ env: {}, flags }).config;
}
