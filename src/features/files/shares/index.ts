/**
 * Shared files: a block store on this node, and a replicator that keeps as many
 * copies of each share as it asks for.
 */
import type { ContentStore } from "../content-store.ts";
import {
  apiOf,
  type Feature,
  type FeatureContext,
  type Gauge,
  type RunningFeature,
} from "../../framework/feature.ts";
import { feature as notices } from "../../safety/notices/index.ts";
import { failure, independent, messagesOf, type Problem } from "../../framework/problem.ts";
import { underWay } from "../../framework/reporting.ts";
import { RetriedStart } from "../../framework/retried-start.ts";
import type { BlockStore } from "./blocks/block-store.ts";
import { ContentCache } from "./content-cache.ts";
import { createContentStore, deferredContent } from "./content.ts";
import {
  copyProblems,
  damageProblems,
  excessProblems,
  fetchProblems,
  updateProblems,
} from "./copies/copy-problems.ts";
import { earlierHoldings, earlierVersionsOf } from "./copies/earlier-versions.ts";
import { Shares } from "./shares.ts";
import { freeSpaceOf, publishFreeSpace } from "./copies/free-space.ts";
import { type ShareSites, shareSites } from "./http/sites.ts";
import { takePackStopRecord, writePackStopRecord } from "./copies/clean-stop.ts";
import { openPinFile, pinFileName } from "./pins/pin-file.ts";
import { outdatedPinProblems, pinFileProblems, stalledPinProblem } from "./pins/pin-problems.ts";
import { ownShares } from "./removed-shares.ts";
import { ShareProtection } from "./share-protection.ts";
import { openPins, startCopies, startReplication } from "./start-phases.ts";
import { providerRoutes } from "./provider-routes.ts";
import { filesRoutes } from "./routes.ts";
import { unavailableData } from "./copies/share-data.ts";
import { sharedAt } from "./share-state.ts";
import { feature as transfer, type TransferTools } from "../transfer/index.ts";

type FilesApi = ContentStore & {
  readonly sites: ShareSites;
  readonly listShares: Shares["list"];
  readonly cache: ContentCache;
  /** True if this node keeps the root only as an earlier version of a share. */
  readonly isEarlierVersion: (root: string) => boolean;
  /** @internal True while a share or pin on this node is known to be damaged. */
  readonly hasDamage?: () => boolean;
  /** Absent while the block store cannot be used. */
  readonly blocks?: Pick<BlockStore, "roots" | "usage"> | undefined;
  /** @internal Calls back now if the block store can be used, and otherwise as soon as it can. */
  readonly whenStarted: (listener: () => void) => void;
};

/** The parts that need the block store. */
type StartedFiles = Required<
  Pick<
    RunningFeature,
    "holdings" | "dataSets" | "answerers" | "status" | "problems" | "gauges" | "drain" | "stop"
  >
> &
  Required<Pick<FilesApi, "isEarlierVersion" | "hasDamage">> & {
    readonly shares: Shares;
    readonly content: ContentStore;
    readonly blocks: BlockStore;
  };

export const feature: Feature<FilesApi> = {
  name: "files",
  needs: [notices, transfer],
  start,
};

/** The daemon also runs without files: until the block store has opened, their routes reply with the reason. */
async function start(context: FeatureContext): Promise<RunningFeature<FilesApi>> {
  const tools = apiOf(context, transfer);
  const cache = new ContentCache();
  const waiting: (() => void)[] = [];
  let started: StartedFiles | undefined;
  const starting = new RetriedStart(context, {
    failure: "shared files are unavailable",
    attempt: async () => {
      started = await startFiles(context, tools, cache);
      for (const listener of waiting.splice(0)) listener();
      if (starting.error !== undefined) context.node.durability.onChange();
    },
  });
  await starting.run();
  const shares = (): Shares => {
    if (started === undefined) throw starting.error!;
    return started.shares;
  };
  const problems = (): readonly Problem[] => {
    if (started !== undefined) return started.problems();
    const message = `shared files are unavailable: ${starting.error!.message}`;
    const problem = failure(
      "SHARES_UNAVAILABLE",
      message,
      "remove the cause; they then start by themselves",
    );
    return [independent(problem, starting.error!.code !== "STORE_FULL")];
  };
  return {
    api: {
      ...deferredContent(() => started?.content ?? starting.error!),
      sites: shareSites(shares, sharedAt.bind(undefined, context)),
      listShares: () => shares().list(),
      cache,
      isEarlierVersion: (root) => started?.isEarlierVersion(root) ?? false,
      hasDamage: () => started?.hasDamage() ?? false,
      get blocks() {
        return started?.blocks;
      },
      whenStarted: (listener) => void (started ? listener() : waiting.push(listener)),
    },
    holdings: () => started?.holdings() ?? [],
    dataSets: () => started?.dataSets() ?? [unavailableData(starting.error!)],
    answerers: () => started?.answerers() ?? [],
    backupFiles: [pinFileName],
    routes: [...filesRoutes(shares), ...providerRoutes(context, shares)],
    status: () => started?.status() ?? null,
    problems,
    examine: () => ({ name: "shares", passed: "all have enough copies" }),
    gauges: () => started?.gauges() ?? [],
    drain: () => started?.drain() ?? [],
    stop: async () => {
      await starting.stop();
      await started?.stop();
    },
  };
}

function fileGauges(
  { diskBytes, quotaBytes }: ReturnType<BlockStore["usage"]>,
  shortShares: number,
): Gauge[] {
  return [
    {
      name: "coterie_files_disk_bytes",
      help: "Disk space that shared files take.",
      value: diskBytes,
    },
    {
      name: "coterie_files_quota_bytes",
      help: "Disk space that shared files may take, by the setting files.quota.",
      value: quotaBytes,
    },
    {
      name: "coterie_files_short_shares",
      help: "Shares that have fewer copies than they ask for.",
      value: shortShares,
    },
  ];
}

async function startFiles(
  context: FeatureContext,
  tools: TransferTools,
  cache: ContentCache,
): Promise<StartedFiles> {
  const { identity, log, members, paths, store } = context;
  const pinFile = await openPinFile(paths.pins);
  const recordedWholeAt = takePackStopRecord(context);
  const { copies, transfers, reads } = await startCopies(context, tools);
  const { announcer, blocks, catalog, held, local, proof } = copies;
  const { hasher } = tools;
  const nameOf = members.name.bind(members);
  const protection = new ShareProtection({ self: identity.peer, store, log, hasher, nameOf });
  const stopCopies = async (others: readonly { stop(): Promise<void> }[]): Promise<void> => {
    catalog.stop();
    local.stop();
    transfers.stopServing();
    await Promise.all([proof, reads, announcer, ...others].map((part) => part.stop()));
    await blocks.close();
  };
  const pinning = await openPins(copies, protection, pinFile).catch(async (error: unknown) => {
    await stopCopies([]);
    throw error;
  });
  const { pins, pinFetcher, pinNames } = pinning;
  const replication = startReplication(context, copies, pinning.rounds, recordedWholeAt);
  const { data, handover, handovers, repair, replicator, rounds } = replication;
  const stopPublishing = await publishFreeSpace(context, () => freeSpaceOf(blocks.usage()));

  const reopeningPins = new RetriedStart(context, {
    failure: "no pin follows updates",
    level: "warn",
    attempt: async () => pins.reopen(await openPinFile(paths.pins)),
  });
  if (pins.fault !== undefined) await reopeningPins.run();

  cache.attach(blocks);
  const sharesDeps = {
    ...copies,
    fetcher: cache.explaining(transfers.fetcher),
    providers: transfers.providers,
    hasher,
    protection,
    pins,
    pinFetcher,
    isDamaged: (root: string) => repair.has(root),
    releaseUnneeded: () => replicator.releaseUnneeded().then(() => handovers.run()),
    repairedAt: (root: string) => replicator.repairedAt.get(root),
  };
  const shares = new Shares(sharesDeps);
  const content = createContentStore(sharesDeps, shares);
  const problems = () => [
    ...damageProblems(repair.damaged),
    ...copyProblems(replicator.shortShares),
    ...updateProblems(replicator.shortShares, (name) => earlierVersionsOf(copies, name).length > 0),
    ...fetchProblems(replicator.failedFetches),
    ...excessProblems(handover.excess),
    ...pinFileProblems(pins.fault),
    ...outdatedPinProblems(pins.list()),
    ...pinFetcher.stalled.map(stalledPinProblem),
  ];
  apiOf(context, notices).watch(ownShares(context, copies.shares, catalog));
  return {
    shares,
    content,
    blocks,
    isEarlierVersion: (root) => held.has(root) && !catalog.get(root),
    hasDamage: () => repair.damaged.length > 0,
    holdings: () => [
      ...catalog.all().map(({ name, holders }) => ({ kind: "share", name, holders })),
      ...earlierHoldings(copies),
    ],
    dataSets: () => data.dataSets(),
    answerers: () => [data.answerer, reads, pinNames],
    status: () => ({ ...blocks.usage(), problems: messagesOf(problems()) }),
    problems,
    gauges: () => fileGauges(blocks.usage(), replicator.shortShares.length),
    drain: () => {
      transfers.stopServing();
      return underWay(transfers.serving(), "file transfer"); // own fetches continue after a restart
    },
    stop: async () => {
      stopPublishing();
      await stopCopies([reopeningPins, ...rounds, replicator, repair]);
      if (repair.wholeAt !== undefined) writePackStopRecord(context, repair.wholeAt);
    },
  };
}
