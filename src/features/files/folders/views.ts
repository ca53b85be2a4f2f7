/** The state of folders as the API shows it. */
import { join } from "node:path";
import { durabilityLimits } from "../../../durability/limits.ts";
import { nameWithId } from "../../../private-namespaces/genesis.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { memberName } from "../../framework/namespace-errors.ts";
import { detailsOf as namespaceDetails } from "../../data/namespaces/views.ts";
import { copiesView } from "../../safety/sync/views.ts";
import type { Folder } from "./folder.ts";
import { type Folders, isFolder } from "./folders.ts";
import { folderLimits } from "./limits.ts";
import { noticeView } from "./notice-texts.ts";
import { isJoinable, otherParticipants } from "./participants.ts";
import { count, countConflicts, problemsOf } from "./problems.ts";
import { lastDeletedDirectory } from "./recent-changes.ts";
import type {
  FolderDetails,
  FolderList,
  FolderOverview,
  FolderPaths,
  JoinedFolder,
} from "./schema.ts";
import { completionOf } from "./summary-text.ts";

const isOpen = (policy: Policy | undefined): boolean =>
  (policy?.rules.get("all")?.access ?? "none") !== "none";

export function summaryOf(folder: Folder): FolderOverview {
  const { name, settings, engine, held, policy, otherMembers, sealedCopies } = folder;
  const index = held && folder.open().index;
  const { files = 0, bytes = 0 } = index?.totals ?? {};
  const { phase, heldDeletions: _held, ...progress } = engine?.progress ?? noProgress;
  const conflicts = countConflicts(folder);
  const isStopped = engine === undefined || engine.failure !== undefined;
  const isResting = phase === "idle" && !isStopped && folder.mayWrite;
  const deleted = isResting && held ? lastDeletedDirectory(held.current.state) : undefined;
  return {
    name,
    path: settings.path,
    state: settings.paused ? "paused" : isStopped ? "stopped" : phase,
    sends: folder.mayWrite,
    isOpen: isOpen(policy),
    files,
    bytes,
    ...progress,
    connected: held?.sync.neighbours.filter((peer) => !policy?.listOnly.has(peer)).length ?? 0,
    ...(otherMembers && { otherMembers }),
    ...(sealedCopies.length > 0 && { keepers: sealedCopies }),
    ...(deleted && { deletedDirectory: { ...deleted, path: join(settings.path, deleted.path) } }),
    problems: count(engine?.problems() ?? []),
    conflicts,
    revision: index?.meta?.counter ?? 0,
    warnings: settings.paused
      ? []
      : Array.from(problemsOf(folder), ({ message, fix }) => ({ message, hint: fix })),
  };
}

const noProgress = {
  phase: "idle",
  pending: 0,
  downloads: 0,
  downloadBytes: 0,
  hashBytes: 0,
  heldDeletions: 0,
} as const;

async function withCopies(
  context: FeatureContext,
  folders: readonly Folder[],
): Promise<JoinedFolder[]> {
  const ids = new Set(folders.map(({ dataId }) => dataId));
  const reports = await context.node.durability.refresh(({ id }) => ids.has(id));
  return folders.map((folder) => {
    const report = reports.find(({ id }) => id === folder.dataId);
    if (report === undefined) return summaryOf(folder);
    const holders = report.holders.filter(({ peer }) => !folder.policy?.listOnly.has(peer));
    const { members: all, ...copies } = copiesView(context, { ...report, holders });
    const { members = [], keeperCopies } = Object.groupBy(all, ({ peerId }) =>
      folder.policy?.keepers().includes(peerId) ? "keeperCopies" : "members",
    );
    const joined = { ...summaryOf(folder), copies: { ...copies, members } };
    return keeperCopies ? { ...joined, keeperCopies } : joined;
  });
}

export async function detailsOf(context: FeatureContext, folder: Folder): Promise<FolderDetails> {
  const [joined] = (await withCopies(context, [folder])) as [JoinedFolder];
  const members = (joined.copies?.members ?? []).map((member) => ({
    name: member.name,
    percent: completionOf(joined, member),
  }));
  const { policy } = folder;
  const access = policy ? accessView(context, policy) : { creator: "", writers: [], readers: [] };
  return {
    ...joined,
    members,
    ...access,
    gitignore: folder.followsGit,
    problemList: problemListOf(folder, folderLimits.listedMax),
  };
}

function problemListOf({ engine }: Folder, lengthMax = Infinity): FolderPaths["problemList"] {
  const problems = engine?.problems().take(lengthMax) ?? [];
  const list = Array.from(problems, ([path, { kind, reason }]) => ({ path, kind, reason }));
  return list.toSorted((a, b) => (a.path < b.path ? -1 : 1));
}

/** With `scan`, it first looks through the directory for what is never copied. Rejects with an `Obstacle`. */
export async function pathsOf(
  folder: Folder,
  scan: boolean,
  signal: AbortSignal,
): Promise<FolderPaths> {
  const data = folder.dataSet();
  if (scan) (await data.snapshot({ scan, signal, withinMs: durabilityLimits.checkMs })).release();
  return {
    problemList: problemListOf(folder),
    noticeList: folder.notices().map((notice) => noticeView(notice, folder.settings.path)),
    withheldPaths: data.withheldPaths?.() ?? [],
    ...(scan && { uncoveredPaths: data.uncoveredPaths?.() ?? [] }),
  };
}

function accessView(context: FeatureContext, policy: Policy) {
  const { creator, writers, readers } = namespaceDetails(context, policy);
  const writerIds = policy.members().filter((peer) => policy.accessOf(peer) === "write");
  const readerIds = policy.members().filter((peer) => policy.accessOf(peer) === "read");
  return { creator, writers, readers, creatorId: policy.genesis.creator, writerIds, readerIds };
}

export async function listOf(context: FeatureContext, folders: Folders): Promise<FolderList> {
  const { policies, self } = context.node.scopes;
  const joined = new Set(folders.list().map(({ settings }) => settings.id));
  const others = policies
    .all()
    .filter((policy) => isFolder(policy) && !joined.has(policy.id) && policy.isStored)
    .slice(0, folderLimits.listedMax)
    .map((policy) => {
      const { name, creator } = policy.genesis;
      const isHeld = otherParticipants(policy, self).length + policy.keepers().length > 0;
      return {
        name,
        creator: memberName(context, creator),
        creatorId: creator,
        access: policy.accessOf(self),
        isOpen: isOpen(policy),
        ...(!isHeld && { isAbandoned: true }),
      };
    });
  return { folders: await withCopies(context, folders.list()), others };
}

/** The folders that `status` suggests, by the names that `folder join` accepts. */
export function joinableNames({ node: { scopes } }: FeatureContext): string[] {
  const names: string[] = [];
  for (const [name, named] of Map.groupBy(scopes.policies.all(), ({ genesis }) => genesis.name)) {
    // A node can join only one namespace of each name.
    if (named.some((policy) => scopes.hasJoined(policy))) continue;
    for (const { id } of named.filter((each) => isFolder(each) && isJoinable(each, scopes.self)))
      names.push(named.length === 1 ? name : nameWithId(name, id).slice(1));
  }
  return names.toSorted().slice(0, folderLimits.listedMax);
}
