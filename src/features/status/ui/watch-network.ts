/** Observes the network for an open page: reads it once a second, or less often if it is large, and yields the differences. */
import { homedir } from "node:os";
import { CoterieError } from "../../../core/errors.ts";
import { frozenNames } from "../../framework/namespace-resolver.ts";
import { memberEtag } from "../../network/members/tags.ts";
import { systemNamespaces } from "../../../core/ids.ts";
import { limits } from "../../../core/limits.ts";
import type { DaemonLog, LogRecord } from "../../../host/observability/log.ts";
import { version } from "../../../host/system.ts";
import { stateHash } from "../../../state/storage/fingerprints.ts";
import { apiOf, type FeatureContext } from "../../framework/feature.ts";
import { feature as filesFeature } from "../../files/shares/index.ts";
import { feature as foldersFeature } from "../../files/folders/index.ts";
import { ownCopyLines } from "../health/copies-text.ts";
import { currentHealth } from "../health/health-facts.ts";
import type { Health } from "../health/schema.ts";
import { feature as keepersFeature } from "../../files/keepers/index.ts";
import { listCopies, summaryOf } from "../../files/keepers/views.ts";
import { listMembers } from "../../network/members/members.ts";
import { listNamespaces } from "../../data/namespaces/views.ts";
import { feature as servicesFeature } from "../../programs/services/index.ts";
import type { Change, MemberView, NodeView, Update } from "./messages.ts";

const intervalMs = 1_000;
/** Pause in multiples of the time that reading took, so that it takes at most a fifth of the time in a large network. */
const pauseFactor = 4;
const logRecordsMax = 100;

/** Yields everything first, then an update in each second in which something has changed. Ends when the signal aborts. */
export async function* watchNetwork(
  context: FeatureContext,
  signal: AbortSignal,
): AsyncGenerator<Update, void> {
  const { clock, daemon } = context;
  const findChanges = createComparison();
  let lastRecord: LogRecord | undefined;
  for (let isFirst = true; ; isFirst = false) {
    // not timed, since it waits for other members rather than working
    const health = await currentHealth(context);
    const beganMs = clock.monotonicMs();
    const changes = findChanges(await readNetwork(context, health));
    const pauseMs = Math.max(intervalMs, pauseFactor * (clock.monotonicMs() - beganMs));
    const log = await recordsAfter(lastRecord, daemon.logs, signal);
    lastRecord = log.at(-1) ?? lastRecord;
    if (isFirst || changes.length > 0 || log.length > 0) yield { isFirst, changes, log };
    await clock.sleep(pauseMs, signal);
  }
}

/** Returns a function that compares items with those of its last call. */
export function createComparison(): (items: readonly Change[]) => Change[] {
  let known = new Map<string, { readonly text: string; readonly item: Change }>();
  return (items) => {
    const current = new Map(
      items.map((item) => [`${item[0]} ${item[1]}`, { text: JSON.stringify(item), item }]),
    );
    const changed = [...current]
      .filter(([id, { text }]) => known.get(id)?.text !== text)
      .map(([, { item }]) => item);
    const gone = [...known]
      .filter(([id]) => !current.has(id))
      .map(([, { item }]) => [item[0], item[1], null] as Change);
    known = current;
    return [...changed, ...gone];
  };
}

/** A small part of `GET /v1/status`, which costs the daemon much more. */
function nodeView(
  { config, net, network, state }: FeatureContext,
  rank: NodeView["rank"],
): NodeView {
  const names = state.namespaces(limits.namespacesMax);
  return {
    peerId: net.self,
    name: config().node.name,
    network: network.name,
    version,
    rank,
    mayWrite: !state.isUntrusted && !state.isRemoved,
    home: homedir(),
    digest: stateHash(state).digest,
    namespaces: names
      .filter((name) => !systemNamespaces.includes(name))
      .map((name) => ({ name, values: state.valueCount(name) })),
  };
}

async function readNetwork(context: FeatureContext, health: Health): Promise<Change[]> {
  const [shares, { folders, others }] = await Promise.all([
    listShares(context),
    apiOf(context, foldersFeature).listAll(),
  ]);
  const [members, namespaces] = [listMembers(context), listNamespaces(context)];
  const { scopes } = context.node;
  return [
    ["node", "", nodeView(context, members.find(({ self }) => self)?.rank ?? null)],
    ...healthItems(health),
    ...members.map((member): Change => ["members", member.peerId, memberView(member)]),
    ...shares.map(({ owner: _owner, holders: _holders, ...share }): Change => {
      return ["shares", `${share.root} ${share.name}`, share];
    }),
    ...serviceItems(context),
    ...folders.map((folder): Change => ["folders", folder.name, folder]),
    ...others.map((folder): Change => ["otherFolders", folder.name, folder]),
    ...keeperItems(context),
    ...namespaces.map((namespace): Change => {
      const [policy, held] = [scopes.policies.get(namespace.id)!, scopes.get(namespace.id)];
      const isManager = policy.isManager(scopes.self);
      const setAside = held === undefined ? [] : frozenNames(held, policy);
      const isFolder = policy.inForce.has("folder");
      return ["namespaces", namespace.id, { ...namespace, isManager, isFolder, setAside }];
    }),
  ];
}

/** Each member is an item of its own, so that one member's progress does not resend all. */
function healthItems({ healthy, summary, problems, copies }: Health): Change[] {
  const members = copies?.members ?? [];
  return [
    ["health", "", { healthy, summary, problems, copyLines: ownCopyLines(copies) }],
    ...members.map((member): Change => ["standings", member.peerId, member]),
  ];
}

function serviceItems(context: FeatureContext): Change[] {
  const api = apiOf(context, servicesFeature);
  const listed = new Map(api.list().services.map((service) => [service.name, service]));
  return [...new Set([...listed.keys(), ...api.claimed()])].toSorted().map((name) => {
    const { providers = 0, healthy = 0, url = null } = listed.get(name) ?? {};
    return ["services", name, { name, providers, healthy, url }];
  });
}

function keeperItems(context: FeatureContext): Change[] {
  const views = { ...context, keepers: apiOf(context, keepersFeature) };
  const copies = listCopies(views).map((copy): Change => [
    "keepers",
    `${copy.id} ${copy.peer}`,
    copy,
  ]);
  const { kept = [], quotaBytes = 0 } = summaryOf(views) ?? {};
  return kept.length === 0 ? copies : [...copies, ["kept", "", { kept, quotaBytes }]];
}

/** Empty if the block store cannot be used, as on a full disk; `coterie doctor` then says why. */
async function listShares(context: FeatureContext) {
  try {
    return await apiOf(context, filesFeature).listShares();
  } catch (error) {
    if (error instanceof CoterieError) return [];
    throw error;
  }
}

/** Without what changes all the time. */
function memberView(member: Omit<MemberView, "etag">): MemberView {
  const { peerId, name, status, offlineSince, rank, self, connected, rttMs, lastHeardAt } = member;
  return {
    peerId,
    name,
    status,
    offlineSince,
    rank,
    tags: member.tags,
    etag: memberEtag(member),
    self,
    connected,
    rttMs: rttMs === null ? null : Math.max(1, Math.round(rttMs)),
    lastHeardAt: connected || self ? null : lastHeardAt,
  };
}

async function recordsAfter(
  last: LogRecord | undefined,
  logs: Pick<DaemonLog, "read">,
  signal: AbortSignal,
): Promise<LogRecord[]> {
  const records: LogRecord[] = [];
  const options = { level: "info", follow: false, tail: logRecordsMax } as const;
  for await (const record of logs.read(options, signal)) records.push(record);
  return last === undefined ? records : records.slice(records.lastIndexOf(last) + 1);
}
