/**
 * Shared files: a block store on this node, transfers of blocks between members, and a replicator that keeps as many
 * copies of each share as it asks for.
 */
import { toCoterieError } from "../../core/errors.ts";
import type { PeerId } from "../../core/ports.ts";
import { parseByteSize } from "../../core/units.ts";
import { runsVersionBefore } from "../../membership/versions.ts";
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
import { Announcer } from "./copies/announcer.ts";
import { BlockStore } from "./blocks/block-store.ts";
import { ContentCache } from "./content-cache.ts";
import { createContentStore, unavailableContent } from "./content.ts";
import {
  copyProblems,
  damageProblems,
  excessProblems,
  fetchProblems,
  updateProblems,
} from "./copies/copy-problems.ts";
import { CopyRepair } from "./copies/copy-repair.ts";
import { DropProof } from "./copies/drop-proof.ts";
import { earlierHoldings, earlierVersionsOf } from "./copies/earlier-versions.ts";
import { Files } from "./files.ts";
import { FreeSpaceCache, freeSpaceOf, publishFreeSpace } from "./copies/free-space.ts";
import { Handover } from "./copies/handover.ts";
import { HeldVersions } from "./copies/held-versions.ts";
import { type ShareSites, shareSites } from "./http/sites.ts";
import { LocalCopies } from "./copies/local-copies.ts";
import { readPackSeal, writePackSeal } from "./copies/pack-seal.ts";
import { PinFetcher } from "./pins/pin-fetcher.ts";
import { openPinFile, pinFileName } from "./pins/pin-file.ts";
import { PinNames } from "./pins/pin-names.ts";
import { outdatedPinProblems, pinFileProblems, stalledPinProblem } from "./pins/pin-problems.ts";
import { Pins } from "./pins/pins.ts";
import { ReadRequests } from "./copies/read-requests.ts";
import { ownShares } from "./removed-shares.ts";
import { Replicator } from "./copies/replicator.ts";
import { Rounds } from "./rounds.ts";
import { filesRoutes } from "./routes.ts";
import { ShareCatalog } from "./share-catalog.ts";
import { ShareData, unavailableData } from "./copies/share-data.ts";
import { ShareProtection } from "./share-protection.ts";
import { createShareState, sharedAt } from "./shares.ts";
import { createRateLimiters, type RateLimiters, startTransfers } from "./transfer/transfer.ts";
import { HashThread } from "./transfer/verify.ts";

/** What transfers of folders share with those of shares. */
type TransferTools = { readonly hasher: HashThread; readonly rateLimiters: RateLimiters };

type FilesApi = ContentStore &
  TransferTools & {
    readonly sites: ShareSites;
    readonly listShares: Files["list"];
    readonly cache: ContentCache;
    /** True if this node keeps the root only as an earlier version of a share. */
    readonly isEarlierVersion: (root: string) => boolean;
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
        content,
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
  const { identity, machine, members, clock, log, paths } = context;
  const settings = () => context.config().files;
  const pinFile = await openPinFile(paths.pins);
  const sealedWholeAt = readPackSeal(context);
  const blocks = await BlockStore.open({
    ...context,
    folder: paths.blocks,
    quotaBytes: () => parseByteSize(settings().quota) ?? 0,
  });
  const { hasher } = tools;
  const shares = createShareState(context);
  const sizeOf = (root: string): number | undefined => catalog.get(root)?.bytes;
  const transfers = startTransfers({ ...context, ...tools, blocks, shares, sizeOf });
  const announcer = new Announcer({ ...context, ...transfers, blocks });
  const self = identity.peer;
  const freeSpace = () => freeSpaceOf(blocks.usage());
  const freeSpaces = new FreeSpaceCache(context);
  const base = {
    ...context,
    ...transfers,
    blocks,
    hasher,
    shares,
    held: new HeldVersions(context),
    local: new LocalCopies({ blocks, clock }),
    askerOf: (peer: PeerId, signal: AbortSignal) => context.node.durability.askerOf(peer, signal),
    runsVersionBefore: runsVersionBefore.bind(undefined, members),
    announcer,
    candidates: {
      self,
      list: () =>
        members.list(clock.wallMs()).map(({ peer, status }) => ({
          peer,
          status,
          freeBytes: peer === self ? freeSpace().free : freeSpaces.get(peer)?.free,
        })),
      onChange: (handler: () => void) => {
        const unsubscribe = [members.onChange(handler), freeSpaces.onChange(handler)];
        return () => {
          for (const stop of unsubscribe) stop();
        };
      },
    },
  };
  const concurrent = (): number => (machine.isMetered ? 0 : context.config().files.concurrent);
  const catalog = new ShareCatalog(base);
  await catalog.start();
  const proof = new DropProof({ ...base, catalog, concurrent });
  const reads = new ReadRequests(base);
  const deps = { ...base, catalog, proof };
  const protection = new ShareProtection({ ...deps, self, nameOf: (peer) => members.name(peer) });
  const pins = new Pins(deps, pinFile);
  await pins.adopt(() => protection.knownNames());
  const pinFetcher = new PinFetcher({ ...deps, pins, concurrent });
  const handover = new Handover(deps);
  const handovers = new Rounds(log, "could not hand over replicas", (signal) =>
    handover.round(signal),
  );
  const pinFetches = new Rounds(log, "could not update pins", (signal) => pinFetcher.round(signal));
  const pinNames = new PinNames({ ...deps, pins, protection });
  const namings = new Rounds(log, "could not name pins", (signal) => pinNames.round(signal));
  const rounds = [handovers, pinFetches, namings];
  const onScanned = (): void => void Promise.all(rounds.map((each) => each.run()));
  const replicator = new Replicator({ ...deps, concurrent, onScanned });
  const repair = new CopyRepair({ ...deps, concurrent, sealedWholeAt });
  const onDamaged = repair.add.bind(repair);
  const data = new ShareData({ ...deps, replicator, onDamaged }, () =>
    context.node.durability.onChange(),
  );
  replicator.start();
  repair.start();
  const stopPublishing = await publishFreeSpace(context, freeSpace);
  const cache = new ContentCache(blocks);
  const filesDeps = {
    ...deps,
    fetcher: cache.explaining(deps.fetcher),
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
    ...updateProblems(replicator.shortShares, (name) => earlierVersionsOf(deps, name).length > 0),
    ...fetchProblems(replicator.failedFetches),
    ...excessProblems(handover.excess),
    ...pinFileProblems(pinFile),
    ...outdatedPinProblems(pins.list()),
    ...pinFetcher.stalled.map(stalledPinProblem),
  ];
  apiOf(context, notices).watch(ownShares(context, shares, catalog));
  const sites = shareSites(() => files, sharedAt.bind(undefined, context));
  const isEarlierVersion = (root: string): boolean => deps.held.has(root) && !catalog.get(root);
  return {
    api: {
      ...content,
      ...tools,
      sites,
      listShares: () => files.list(),
      cache,
      isEarlierVersion,
      blocks,
    },
    holdings: () => [
      ...catalog.all().map(({ name, holders }) => ({ kind: "share", name, holders })),
      ...earlierHoldings(deps),
    ],
    dataSets: () => data.dataSets(),
    answerers: () => [data.answerer, reads, pinNames],
    content,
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
      deps.local.stop();
      transfers.stopServing();
      const parts = [proof, reads, ...rounds, hasher, replicator, announcer, repair];
      await Promise.all(parts.map((part) => part.stop()));
      await blocks.close();
      if (repair.wholeAt !== undefined) writePackSeal(context, repair.wholeAt);
    },
  };
}
