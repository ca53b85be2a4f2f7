/** Sealed copies as users see them. */
import type { PeerId } from "../../../core/ports.ts";
import type { DataSet } from "../../../durability/data-set.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import type { FeatureContext, Gauge } from "../../framework/feature.ts";
import { isRootKeyHere, wasRootKeyShown } from "../../network/members/recovery.ts";
import { distinctName, keptName } from "../../framework/namespace-errors.ts";
import type { SealedCopy } from "../../safety/sync/schema.ts";
import { obstacleOf } from "./status-text.ts";
import { readersOf } from "./format/commit.ts";
import { historyMsOf } from "./holder/parts.ts";
import { byName, keptCopies, type ViewContext } from "./kept.ts";
import { exchangeProblems, ownProblems } from "./problems.ts";
import type { KeepersSummary } from "./schema.ts";

export function copyOf(context: ViewContext, policy: Policy, peer: PeerId): SealedCopy {
  const { admission, keepers, node } = context;
  const exchange = keepers.exchanges(policy.id).find(({ place }) => place.keeper === peer);
  const { status } = exchange ?? {};
  const { cut, lack, latest } = status ?? {};
  const historyMs = historyMsOf(policy, peer);
  const isSelf = peer === node.scopes.self;
  const own = isSelf ? keptCopies(context).find(({ scope }) => scope === policy.id) : undefined;
  const [problem] = exchange
    ? exchangeProblems(context, policy, exchange)
    : own
      ? ownProblems(context, policy)
      : [];
  const isOffline = status ? !node.members.isConnected(peer) : node.members.isDown(peer);
  const state = isSelf ? "kept" : isOffline ? "offline" : (status?.phase ?? "unknown");
  return {
    name: keptName(policy),
    id: policy.id,
    keeper: distinctName(context, peer),
    peer,
    isUntrusted: admission.roster.isUntrusted(peer),
    state,
    movedBytes: status?.round?.movedBytes ?? 0,
    bytes: own?.bytes ?? status?.usedBytes ?? null,
    isSettled: state === "settled",
    unsentItems: lack?.items ?? 0,
    unsentBytes: lack?.bytes ?? 0,
    latest: latest ? { writer: distinctName(context, latest.signer), at: latest.at } : null,
    historyMs,
    historyCutAt:
      cut !== undefined && cut.atMs > context.clock.wallMs() - historyMs ? cut.atMs : null,
    problem: problem?.message ?? (status && !isOffline ? obstacleOf(status) : undefined) ?? null,
    fix: problem?.fix ?? null,
  };
}

/** Without a namespace, it lists those of all. */
export function listCopies(context: ViewContext, only?: Pick<Policy, "id">): SealedCopy[] {
  const { policies } = context.node.scopes;
  return (only === undefined ? policies.all() : [policies.get(only.id) ?? []].flat())
    .flatMap((policy) => policy.keepers().map((peer) => copyOf(context, policy, peer)))
    .toSorted(byName);
}

/** Undefined unless this node has keepers, or is one. */
export function summaryOf(context: ViewContext): KeepersSummary | undefined {
  const held = new Set(context.keepers.exchanges().map(({ place }) => place.scope));
  const kept = keptCopies(context).map(({ name, bytes }) => ({ name, bytes }));
  if (held.size + kept.length === 0) return undefined;
  const copies = listCopies(context).filter(({ id }) => held.has(id));
  return { copies, kept, quotaBytes: context.keepers.server.quotaBytes };
}

/** Totals only: the metrics endpoint is unauthenticated, so it must not expose names. */
export function gaugesOf({ copies, kept, quotaBytes }: KeepersSummary): Gauge[] {
  const sum = (amounts: readonly number[]): number => amounts.reduce((a, b) => a + b, 0);
  return [
    {
      name: "coterie_keeper_unsent_bytes",
      help: "Bytes that this node's keepers lacked in their last rounds.",
      value: sum(copies.map(({ unsentBytes }) => unsentBytes)),
    },
    {
      name: "coterie_keeper_disk_bytes",
      help: "Disk space that the sealed copies on this node take.",
      value: sum(kept.map(({ bytes }) => bytes)),
    },
    {
      name: "coterie_keeper_quota_bytes",
      help: "Disk space that they may take, by the setting keeper.quota.",
      value: quotaBytes,
    },
  ];
}

/** Makes even a `sync` of one folder or namespace name the keepers that its recovery has not read. */
export function withUnread(context: ViewContext, data: DataSet): DataSet {
  if (data.keepers === undefined) return data;
  const uncovered = (): string | undefined => {
    const unread = context.keepers
      .exchanges(data.id.split("/")[1])
      .filter(({ status }) => status.awaitsRecovery)
      .map(({ place }) => `what only ${distinctName(context, place.keeper)} has (not recovered)`);
    return [...unread, data.uncovered?.()].filter(Boolean).join("; ") || undefined;
  };
  return { ...data, uncovered };
}

/** Tells `sync` if the sealed copies would be useless without this machine's disk. */
export function withRootKeyCheck(
  context: Pick<FeatureContext, "node" | "paths" | "store">,
  data: DataSet,
): DataSet {
  if (data.keepers === undefined) return data;
  const { policies, self } = context.node.scopes;
  const needsRootKey = (): boolean => {
    const policy = policies.get(data.id.split("/")[1]!);
    return (
      policy !== undefined &&
      readersOf(policy).every((peer) => peer === self) &&
      isRootKeyHere(context)
    );
  };
  return { ...data, needsRootKey, wasRootKeyShown: () => wasRootKeyShown(context.store) };
}
