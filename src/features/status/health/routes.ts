import type { Static } from "typebox";
import { equals } from "uint8arrays/equals";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { authorBytes } from "../../../core/ids.ts";
import { limits } from "../../../core/limits.ts";
import { version } from "../../../host/system.ts";
import { memberKey } from "../../../membership/metadata.ts";
import { stateHash } from "../../../state/storage/fingerprints.ts";
import { timestampMs } from "../../../state/hybrid-clock.ts";
import { rankName } from "../../../trust/statement.ts";
import { listRegistersOfAnySize, registerKeyRef } from "../../../crdt/register.ts";
import type { FeatureContext, RunningFeature } from "../../framework/feature.ts";
import { memberCalls } from "../../framework/member-calls.ts";
import { runDoctor } from "./doctor.ts";
import { groupHealth } from "./group-health.ts";
import { currentHealth, nodeProblems } from "./health-facts.ts";
import { reportProtocol } from "./member-report.ts";
import { shownProxyVariables } from "./proxy-variables.ts";
import { quotaProblems } from "./quota.ts";
import {
  Doctor,
  type DoctorCheck,
  GroupHealth,
  GroupQuery,
  Health,
  Status,
  StatusQuery,
} from "./schema.ts";
import { webChecks } from "./web-checks.ts";
import { type CheckedProblem, withProblems } from "./problem-checks.ts";

export function healthRoutes(context: FeatureContext) {
  const startedMs = context.clock.monotonicMs();
  const calls = memberCalls(context, reportProtocol);
  return [
    defineRoute("GET /v1/status", {
      summary: "Get the state of the node: connections, members, state, synchronization, process",
      query: StatusQuery,
      response: { as: "json", schema: Status },
      handle: async ({ query }) => {
        const verdict = query.verdict && { verdict: await currentHealth(context) };
        return jsonReply({ ...verdict, ...nodeStatus(context) });
      },
    }),
    defineRoute("GET /v1/health", {
      summary: "Report in one sentence whether the node is healthy, and list its problems",
      response: { as: "json", schema: Health },
      handle: async () => jsonReply(await currentHealth(context)),
    }),
    defineRoute("GET /v1/health/members", {
      summary: "Ask the members for their verdicts, systems, free disk space and problems",
      query: GroupQuery,
      response: { as: "json", schema: GroupHealth },
      handle: async ({ query, signal }) =>
        jsonReply(await groupHealth(context, calls, query, signal)),
    }),
    defineRoute("GET /v1/doctor", {
      summary: "Check the installation and the network; each check has a verdict and a remedy",
      response: { as: "json", schema: Doctor },
      handle: async () => {
        const { config, net } = context;
        const checks = await Promise.all([runChecks(context, startedMs), webChecks(context)]);
        const usesVariables = config().network.proxy === "auto" && net.webAddresses().size > 0;
        const variables = usesVariables && { proxyVariables: shownProxyVariables(process.env) };
        return jsonReply({ checks: checks.flat(), ...variables });
      },
    }),
  ];
}

function nodeStatus(
  context: FeatureContext,
): Omit<Static<typeof Status>, "files" | "services" | "hooks" | "schedules" | "council" | "jobs"> {
  const { clock, config, daemon, machine, members, metrics, net, network, node, paths, state } =
    context;
  const wallMs = clock.wallMs();
  const counts = { alive: 0, suspect: 0, failed: 0, offline: 0 };
  for (const { status } of members.list(wallMs)) counts[status]++;
  const web = net.peers().filter(({ transport }) => transport === "websocket");
  const proxies = [...new Set(web.flatMap(({ proxy }) => proxy ?? []))];
  const usage = daemon.processStats();
  return {
    version,
    peerId: net.self,
    name: config().node.name,
    network: { id: network.id.toHex(), name: network.name, epoch: network.epoch },
    membership: membershipOf(context),
    uptimeMs: Math.round(clock.monotonicMs()),
    dataDir: paths.root,
    faultsEnabled: daemon.faultsEnabled,
    addresses: net.addresses(),
    connections: net.peers().length,
    metered: machine.isMetered,
    relayedConnections: net.peers().filter(({ relay }) => relay !== null).length,
    websockets: { connections: web.length, proxies },
    reachability: reachabilityOf(context),
    dht: net.dht(),
    gossip: { topics: [...net.pubsub.topics()] },
    members: counts,
    state: {
      ...stateHash(state),
      namespaces: state
        .namespaces(limits.namespacesMax)
        .map((name) => ({ name, values: state.valueCount(name) })),
      quarantined: state.quarantined,
      forks: state.commits.forks,
      writable: node.disk.isWritable,
      bytes: state.quota.usage().values,
      writes: metrics.duration("write.durable").counts.reduce((sum, count) => sum + count, 0),
      quotaProblems: quotaProblems(context),
    },
    sync: node.sync.status(),
    clock: {
      offsetMs: node.clocks.offsetMs() ?? null,
      neighbours: node.clocks.neighbours,
      leadMs: state.clock.leadMs(wallMs),
    },
    bulk: net.bulkChannels(),
    counters: { ...metrics.read() },
    process: usage,
    ...featureSections(context),
  };
}

function reachabilityOf({ members, net }: FeatureContext): Status["reachability"] {
  const { isReachable = null, relays, mapped = null } = net.reachability();
  const names = relays.map((peer) => members.name(peer) ?? peer);
  return { reachable: isReachable, relays: names, mapped };
}

function membershipOf({ admission, identity }: FeatureContext): Status["membership"] {
  const standing = admission.roster.standingOf(identity.peer);
  if (standing?.kind === "member" && admission.isAdmitted) {
    return { rank: rankName(standing.rank), problem: null };
  }
  const { message, hint } = admission.refusal ?? {};
  return { rank: null, problem: message === undefined ? null : [message, hint].join("; ") };
}

function featureSections({ daemon }: FeatureContext): Record<string, unknown> {
  const sections = Array.from(
    daemon.features(),
    ([name, each]) => [name, each.status?.()] as const,
  );
  return Object.fromEntries(sections.filter(([, section]) => section !== undefined));
}

/**
 * True if another process has written the metadata of this member since this node started, in monotonic time. A copy of a store
 * has its own writer nonce.
 */
function hasCopy({ clock, identity, state }: FeatureContext, startedMs: number): boolean {
  const startedAt = clock.wallMs() - (clock.monotonicMs() - startedMs);
  const prefix = memberKey(identity.peer);
  const { items } = listRegistersOfAnySize(state, "sys", { prefix, limit: 100 });
  return items
    .flatMap(({ key }) => [...state.live(registerKeyRef("sys", key))])
    .some(({ writer, stamp }) => {
      const isOurs = equals(writer.subarray(0, authorBytes), identity.publicKey);
      return isOurs && !equals(writer, state.author.writer) && timestampMs(stamp) > startedAt;
    });
}

async function runChecks(context: FeatureContext, startedMs: number): Promise<DoctorCheck[]> {
  const { clock, daemon, members, metrics, net, node, paths } = context;
  const others = members
    .list(clock.wallMs())
    .filter(({ self, status }) => !self && status !== "offline");
  const checks = await runDoctor({
    dataDir: paths.root,
    daemon: {
      addresses: net.addresses(),
      connections: net.connected().length - net.linkFaults().silent.length,
      reachability: reachabilityOf(context),
      announced: context.config().network.announce,
      dialsWeb: net
        .peers()
        .some((peer) => peer.transport === "websocket" && peer.direction === "outbound"),
      isAdmitted: context.admission.isAdmitted,
      othersKnown: Math.max(others.length, daemon.bootstrap.length > 0 ? 1 : 0),
      routingTableSize: net.dht().routingTableSize,
      clocksCompared: node.clocks.neighbours,
      hasCopy: hasCopy(context, startedMs),
      faultsEnabled: daemon.faultsEnabled,
      pendingSettings: daemon.pendingSettings?.(),
      counters: metrics.read(),
    },
  });
  const features = await Promise.all(
    Array.from(daemon.features(), ([name, feature]) => examine(name, feature)),
  );
  return withProblems(
    [...checks, ...features.flatMap(({ otherwise }) => otherwise)],
    [...nodeProblems(context), ...features.flatMap(({ problems }) => problems)],
  );
}

async function examine(
  featureName: string,
  feature: RunningFeature,
): Promise<{ problems: CheckedProblem[]; otherwise: DoctorCheck[] }> {
  const { name = featureName, problems, passed, skipped } = (await feature.examine?.()) ?? {};
  const detail = passed ?? skipped;
  const verdict = passed === undefined ? "skip" : "ok";
  return {
    problems: (problems ?? feature.problems?.() ?? []).map((each) => ({ ...each, check: name })),
    otherwise: detail === undefined ? [] : [{ name, verdict, detail, remedy: null }],
  };
}
