/** A real node without peers, over a store in memory, for tests that start features in this process. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadConfig } from "../../src/config/config.ts";
import { sha256 } from "../../src/core/identity.ts";
import { publicKeyOf } from "../../src/core/ids.ts";
import type { PeerId } from "../../src/core/ports.ts";
import type { Tags } from "../../src/core/tags.ts";
import type { FeatureContext } from "../../src/features/framework/feature.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { dataDirPaths } from "../../src/host/data-dir/data-dir.ts";
import { createLog } from "../../src/host/observability/log.ts";
import { createMetrics, readProcessStats } from "../../src/host/observability/metrics.ts";
import type { RunningNet } from "../../src/net/types.ts";
import { systemClock, systemRandom } from "../../src/host/system.ts";
import { Node } from "../../src/node.ts";
import { Admission } from "../../src/membership/admission.ts";
import { Roster } from "../../src/trust/roster.ts";
import {
  type Grant,
  type Rank,
  ranks,
  signGrant,
  type Statement,
} from "../../src/trust/statement.ts";
import { pluggedIn } from "../../harness/machine.ts";
import { testWriter } from "../../harness/state.ts";
import { network as testNetwork, root } from "../../harness/trust.ts";
import { TestNet } from "./test-net.ts";
import { memoryScopeStores, memoryStore } from "../../harness/memory-store.ts";

export type TestContext = FeatureContext & {
  readonly net: ContextNet;
  /** Ends the node. */
  stop(): void;
};

type ContextNet = TestNet & RunningNet;

/** Everything is real but the network, which has no other node. `given` replaces parts of the context and of `net`. */
export async function createFeatureContext({
  net: givenNet,
  rank = ranks.owner,
  testNet,
  statements,
  name,
  labels = {},
  ...given
}: Partial<Omit<FeatureContext, "net">> & {
  readonly net?: Partial<RunningNet>;
  readonly rank?: Rank;
  /** For a node that the test connects to others. Its roster then consists of the statements. */
  readonly testNet?: TestNet;
  readonly statements?: readonly Statement[];
  readonly name?: string;
  readonly labels?: Tags;
} = {}): Promise<TestContext> {
  const { identity = testWriter("test node").identity } = given;
  const folder = mkdtempSync(join(tmpdir(), "coterie-context-"));
  const network = {
    id: testNetwork,
    name: "home",
    secret: sha256(Buffer.from("secret")),
    epoch: 1,
  };
  const logs = createLog({
    clock: systemClock,
    level: "info",
    format: "text",
    write: () => undefined,
  });
  const parts = {
    clock: systemClock,
    random: systemRandom,
    log: logs.log,
    metrics: createMetrics(),
    store: memoryStore(),
    identity,
    net: Object.assign(isolatedNet(testNet ?? new TestNet(identity.peer)), givenNet),
    ...given,
  };
  const roster = new OpenRoster(network.id);
  roster.add(statements ?? [grantTo(identity.peer, rank)]);
  const admission = new Admission({
    ...parts,
    roster,
    invitation: undefined,
    saveGrant: () => undefined,
  });
  const nowMs = (): number => node.clocks.medianMs();
  const state =
    given.state ??
    new StateWithHistory({ ...parts, network: network.id, origin: "here", roster, nowMs });
  const node = new Node({
    scopeStores: memoryScopeStores(),
    ...parts,
    pubsub: parts.net.pubsub,
    state,
    network: network.id,
    admission,
  });
  node.start();
  const settings = loadConfig({ env: {}, flags: { "node.name": "falcon" } });
  const { config = () => settings.config } = given;
  await node.membership.join(name ?? config().node.name, "0.1.0", labels);
  return {
    ...parts,
    network,
    node,
    state,
    members: node.members,
    admission,
    machine: pluggedIn,
    membership: node.membership,
    paths: dataDirPaths(folder),
    config,
    daemon: {
      logs,
      processStats: readProcessStats,
      faultsEnabled: false,
      bootstrap: [],
      settings: () => settings,
      reloadConfig: async () => ({ changed: [], needRestart: [] }),
      shutdown: () => undefined,
      restart: async () => undefined,
      ready: Promise.resolve(),
      waitingFor: () => [],
      features: () => new Map(),
    },
    ...given,
    stop: () => {
      node.stop();
      parts.net.clock.end();
      rmSync(folder, { recursive: true });
    },
  };
}

/** Accepts entries of all authors, so that tests can invent them. */
class OpenRoster extends Roster {
  override isAuthor(): boolean {
    return true;
  }
}

/** A grant by the root key of the network that all contexts are in. */
export function grantTo(peer: PeerId, rank: Rank = ranks.member): Grant {
  return signGrant(root, { subject: publicKeyOf(peer), rank, signedAtMs: systemClock.wallMs() });
}

/** The network as a node sees it that nobody has found yet. */
function isolatedNet(net: TestNet): ContextNet {
  const { self } = net;
  return Object.assign(net, {
    onFlood: () => undefined,
    wasRefusedAsTooOld: () => false,
    setPresence: () => undefined,
    setPublished: () => undefined,
    addressesToPublish: () => [],
    onOwnAddresses: () => undefined,
    isBanned: () => false,
    bulk: { open: () => Promise.reject(new Error("no peers")), on: () => () => undefined },
    providers: {
      provide: async () => undefined,
      withdraw: () => undefined,
      find: async function* () {},
    },
    bulkChannels: () => ({ direct: 0, libp2p: 0 }),
    addresses: () => [`/ip4/127.0.0.1/tcp/4001/p2p/${self}`],
    ticketAddresses: () => [`/ip4/127.0.0.1/tcp/4001/p2p/${self}`],
    webAddresses: () => new Map(),
    probeWeb: () => Promise.reject(new Error("no peers")),
    peers: () => [],
    ping: () => Promise.reject(new Error("no peers")),
    failedPaths: () => [],
    retryPaths: () => undefined,
    retryAbsent: () => undefined,
    hasMet: () => false,
    linkFaults: () => ({ unreachable: [], silent: [], withoutGossip: [] }),
    duplicates: () => ({ seen: [], reportedBy: [] }),
    protocolVersion: () => undefined,
    reachability: () => ({ isReachable: true, relays: [], mapped: undefined }),
    dht: () => ({ mode: "server", routingTableSize: 0 }),
    dhtEntries: async () => [],
    lookUp: async () => [],
    traceProviders: async () => [],
    dialOne: () => Promise.reject(new Error("this network cannot dial")),
    dial: async () => undefined,
    setBlocked: async () => undefined,
    blocked: () => [],
    setShapes: () => undefined,
    shapes: () => new Map(),
    stop: async () => undefined,
  });
}

/** Counts the open subscriptions to changes of a node, from now on. */
export function countWatches(node: Node): () => number {
  let open = 0;
  const onChange = node.onChange.bind(node);
  node.onChange = (listener, namespace) => {
    open++;
    const stop = onChange(listener, namespace);
    return () => {
      open--;
      return stop();
    };
  };
  return () => open;
}
