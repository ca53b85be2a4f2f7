/**
 * Shared files: a block store on this node, transfers of blocks between members, and a replicator that keeps as many
 * copies of each share as it asks for.
 */
import { toCoterieError } from "../../core/errors.ts";
import type { ContentStore } from "../content-store.ts";
import {
  apiOf,
  type Feature,
  type FeatureContext,
  type Gauge,
  type RunningFeature,
} from "../feature.ts";
import { feature as notices } from "../notices/index.ts";
import { failure, messagesOf } from "../problem.ts";
import { checksOf, underWay } from "../reporting.ts";
import type { BlockStore } from "./blocks/block-store.ts";
import { ContentCache } from "./content-cache.ts";
import { createContentStore, unavailableContent } from "./content.ts";
import {
  copyProblems,
  damageProblems,
  excessProblems,
  fetchProblems,
  updateProblems,
} from "./copies/copy-problems.ts";
import { earlierHoldings, earlierVersionsOf } from "./copies/earlier-versions.ts";
import { Files } from "./files.ts";
import { freeSpaceOf, publishFreeSpace } from "./copies/free-space.ts";
import { type ShareSites, shareSites } from "./http/sites.ts";
import { takePackSeal, writePackSeal } from "./copies/pack-seal.ts";
import { openPinFile, pinFileName } from "./pins/pin-file.ts";
import { outdatedPinProblems, pinFileProblems, stalledPinProblem } from "./pins/pin-problems.ts";
import { ownShares } from "./removed-shares.ts";
import { ShareProtection } from "./share-protection.ts";
import { openPins, startCopies, startReplication, type TransferTools } from "./start-phases.ts";
import { filesRoutes } from "./routes.ts";
import { unavailableData } from "./copies/share-data.ts";
import { sharedAt } from "./shares.ts";
import { createRateLimiters } from "./transfer/transfer.ts";
import { HashThread } from "./transfer/verify.ts";

type FilesApi = ContentStore &
  TransferTools & {
    readonly sites: ShareSites;
    readonly listShares: Files["list"];
    readonly cache: ContentCache;
    /** True if this node keeps the root only as an earlier version of a share. */
    readonly isEarlierVersion: (root: string) => boolean;
    /** @internal True while a share or pin on this node is known to be damaged. */
    readonly hasDamage?: () => boolean;
    /** Absent while the block store cannot be used. */
    readonly blocks?: Pick<BlockStore, "roots" | "usage">;
  };

export const feature: Feature<FilesApi> = {
  name: "files",
  needs: [notices],
  /** The daemon also runs without files: if the block store cannot be opened, their routes reply with the reason. */
  start: async (context) => {
    const rateLimiters = createRateLimiters(context.clock, () => context.config().files);
    const tools = { hasher: new HashThread(), rateLimiters };
    try {
      return await startFiles(context, tools);
    } catch (error) {
      const reason = toCoterieError(error);
      context.log.error("shared files are unavailable", {
        code: reason.code,
        reason: reason.message,
      });
      const unavailable = (): never => {
        throw reason;
      };
      const content = unavailableContent(reason);
      return {
        api: {
          ...content,
          ...tools,
          sites: shareSites(unavailable, unavailable),
          listShares: unavailable,
          cache: new ContentCache(),
          isEarlierVersion: () => false,
        },
        dataSets: () => [unavailableData(reason)],
        backupFiles: [pinFileName],
        routes: filesRoutes(unavailable),
        status: () => null,
        problems: () => [
          failure(
            "SHARES_UNAVAILABLE",
            `shared files are unavailable: ${reason.message}`,
            "remove the cause, then restart the daemon",
          ),
        ],
        stop: () => tools.hasher.stop(),
      };
    }
  },
};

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
): Promise<RunningFeature<FilesApi>> {
  const { identity, log, members, paths, store } = context;
  const pinFile = await openPinFile(paths.pins);
  const sealedWholeAt = takePackSeal(context);
  const { copies, transfers, reads } = await startCopies(context, tools);
  const { announcer, blocks, catalog, held, local, proof, shares } = copies;
  const { hasher } = tools;
  const nameOf = members.name.bind(members);
  const protection = new ShareProtection({ self: identity.peer, store, log, hasher, nameOf });
  const pinning = await openPins(copies, protection, pinFile);
  const { pins, pinFetcher, pinNames } = pinning;
  const replication = startReplication(context, copies, pinning.rounds, sealedWholeAt);
  const { data, handover, handovers, repair, replicator, rounds } = replication;
  const stopPublishing = await publishFreeSpace(context, () => freeSpaceOf(blocks.usage()));

  const cache = new ContentCache(blocks);
  const filesDeps = {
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
  const files = new Files(filesDeps);
  const content = createContentStore(filesDeps, files);
  const problems = () => [
    ...damageProblems(repair.damaged),
    ...copyProblems(replicator.shortShares),
    ...updateProblems(replicator.shortShares, (name) => earlierVersionsOf(copies, name).length > 0),
    ...fetchProblems(replicator.failedFetches),
    ...excessProblems(handover.excess),
    ...pinFileProblems(pinFile),
    ...outdatedPinProblems(pins.list()),
    ...pinFetcher.stalled.map(stalledPinProblem),
  ];
  apiOf(context, notices).watch(ownShares(context, shares, catalog));
  const sites = shareSites(() => files, sharedAt.bind(undefined, context));
  const isEarlierVersion = (root: string): boolean => held.has(root) && !catalog.get(root);
  const listShares = () => files.list();
  const hasDamage = (): boolean => repair.damaged.length > 0;
  return {
    api: { ...content, ...tools, sites, listShares, cache, isEarlierVersion, hasDamage, blocks },
    holdings: () => [
      ...catalog.all().map(({ name, holders }) => ({ kind: "share", name, holders })),
      ...earlierHoldings(copies),
    ],
    dataSets: () => data.dataSets(),
    answerers: () => [data.answerer, reads, pinNames],
    backupFiles: [pinFileName],
    routes: filesRoutes(() => files),
    status: () => ({ ...blocks.usage(), problems: messagesOf(problems()) }),
    problems,
    checks: async () => checksOf("shares", problems(), "all have enough copies"),
    gauges: () => fileGauges(blocks.usage(), replicator.shortShares.length),
    drain: () => {
      transfers.stopServing();
      return underWay(transfers.serving(), "file transfer"); // own fetches continue after a restart
    },
    stop: async () => {
      stopPublishing();
      catalog.stop();
      local.stop();
      transfers.stopServing();
      const parts = [proof, reads, ...rounds, hasher, replicator, announcer, repair];
      await Promise.all(parts.map((part) => part.stop()));
      await blocks.close();
      if (repair.wholeAt !== undefined) writePackSeal(context, repair.wholeAt);
    },
  };
}
