/** Connects block transfers to the network: serves this node's blocks, fetches DAGs, and finds providers in the DHT. */
import type { CID } from "multiformats/cid";
import type { Config } from "../../../config/config.ts";
import { BinaryReader } from "../../../core/codec.ts";
import type { Audience, Clock, Hasher, PeerId, Random, RateLimiter } from "../../../core/ports.ts";
import { ByteRateLimiter, type ByteRateLimits } from "../../../core/token-bucket.ts";
import { parseRateLimit } from "../../../core/units.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { type Blocks, discardingBlocks, orderedLinks } from "./cid.ts";
import { transferLimits } from "./limits.ts";
import { downloadHasher } from "./download-hasher.ts";
import type { FetchProgress } from "./fetch.ts";
import { Fetcher, FetchError, type FetchOptions, problemOf } from "./fetcher.ts";
import { blocksProtocol } from "./frames.ts";
import { cidMapKey, type LinkSelector } from "./missing-blocks.ts";
import { oneFetchPerRoot } from "./one-fetch-per-root.ts";
import { BlockServer } from "./server.ts";

/** Fetches DAGs from other members into the block store. */
export interface DagFetcher {
  /**
   * Resolves when every block of the DAG is in the store and flushed. Blocks that are there already are not fetched. The
   * caller retains the root or holds a session meanwhile, so that new blocks are not collected. Rejects with `UNREACHABLE`
   * if no member with the blocks can be reached, `FILES_QUOTA`, `STORE_FULL`, `BAD_DAG`, or the reason of the signal.
   */
  fetch(
    root: CID,
    options: {
      /** Fetches just these blocks of the DAG. */
      readonly only?: readonly CID[];
      /** Follows just these links. */
      readonly links?: LinkSelector;
      /** Takes the blocks in place of the block store. */
      readonly into?: Blocks;
      /** Members that report a copy; they are asked first. */
      readonly holders: readonly PeerId[];
      readonly signal: AbortSignal;
      onProgress(progress: FetchProgress): void;
    },
  ): Promise<void>;
  /** Requests a few random blocks of the DAG from one member, and stores nothing. */
  probe(root: CID, peer: PeerId, signal: AbortSignal): Promise<ProbeResult>;
}

export type ProbeResult = {
  /** `missing` if the member lacks a requested block or sent a wrong one, `unknown` if it did not answer. */
  readonly copy: "present" | "missing" | "unknown";
  /** Describes the answer in one line. */
  readonly detail: string;
  /** What the member sent. */
  readonly bytes: number;
};

/** Provider records in the DHT. */
export interface ContentProviders {
  find(root: CID, signal: AbortSignal): Promise<readonly PeerId[]>;
  provide(root: CID, signal: AbortSignal, audience: Audience): Promise<void>;
  withdraw(root: CID): void;
}

export type TransfersDeps = Pick<
  FeatureContext,
  "net" | "node" | "clock" | "machine" | "random" | "log" | "metrics"
> & {
  readonly blocks: Blocks;
  readonly shares: { holders(root: string): readonly PeerId[] };
  /** The size in bytes of the share with this root, if there is one. */
  readonly sizeOf: (root: string) => number | undefined;
  readonly hasher: Hasher;
  readonly rateLimiters: RateLimiters;
};

export type Transfers = {
  readonly fetcher: DagFetcher;
  readonly providers: ContentProviders;
  readonly stopServing: () => void;
  /** The number of transfers to other members. */
  readonly serving: () => number;
};

/** The limits of the settings `files.*Rate`, which shares and folders have in common. */
export type RateLimiters = { readonly upload: RateLimiter; readonly download: RateLimiter };

export function createRateLimiters(clock: Clock, settings: () => Config["files"]): RateLimiters {
  return {
    upload: new ByteRateLimiter(clock, () =>
      rateLimits(settings().uploadRate, settings().peerUploadRate),
    ),
    download: new ByteRateLimiter(clock, () =>
      rateLimits(settings().downloadRate, settings().peerDownloadRate),
    ),
  };
}

export function startTransfers(deps: TransfersDeps): Transfers {
  const { net, node, random } = deps;
  const { upload, download } = deps.rateLimiters;
  const fetcherDeps = {
    ...deps,
    bulk: net.bulk,
    hasher: downloadHasher(deps.hasher, deps.clock),
    rateLimiter: download,
    penalize: (peer: PeerId, reason: string) => node.penalize(peer, { code: "CORRUPT", reason }),
  };
  const fetcher = new Fetcher(fetcherDeps);
  const server = new BlockServer({ ...deps, rateLimiter: upload });
  const prober = new Fetcher({ ...fetcherDeps, blocks: discardingBlocks });
  const fetch: DagFetcher["fetch"] = async (root, options) => {
    const { only, links = only && (() => []), into, holders, signal, onProgress } = options;
    const done = new AbortController();
    const sources = holders.filter((peer) => peer !== net.self);
    const moreSources = findSources(root, deps, AbortSignal.any([signal, done.signal]));
    await fetcher
      .fetch(only ?? root, {
        ...transportFor(root, deps),
        sources,
        moreSources,
        failsLast: true,
        signal,
        onProgress,
        ...(links && { links }),
        ...(into && { into }),
      })
      .finally(() => done.abort());
  };
  const fetchWhole = oneFetchPerRoot(fetch);
  return {
    fetcher: {
      fetch: (root, options) => (options.only || options.links ? fetch : fetchWhole)(root, options),
      probe: (root, peer, signal) =>
        probePeer(prober, root, {
          ...transportFor(root, deps),
          sources: [peer],
          links: randomPaths(root, random),
          signal,
        }),
    },
    providers: {
      find: async (root, signal) => {
        const found: PeerId[] = [];
        for await (const peer of net.providers.find(root.multihash.bytes, signal)) found.push(peer);
        return found;
      },
      provide: (root, signal, audience) =>
        net.providers.provide(root.multihash.bytes, signal, audience),
      withdraw: (root) => net.providers.withdraw(root.multihash.bytes),
    },
    stopServing: net.bulk.on(blocksProtocol, server),
    serving: () => server.open,
  };
}

/** A tiny share is not worth the handshakes of a socket of its own. */
function transportFor(root: CID, { sizeOf }: TransfersDeps): Pick<FetchOptions, "transport"> {
  const bytes = sizeOf(root.toString()) ?? Infinity;
  return bytes <= transferLimits.tinyShareBytesMax ? { transport: "libp2p" } : {};
}

/** Yields providers from the DHT, then the holders, whose records may have arrived meanwhile. */
async function* findSources(
  root: CID,
  { net, shares }: TransfersDeps,
  signal: AbortSignal,
): AsyncGenerator<PeerId> {
  yield* net.providers.find(root.multihash.bytes, signal);
  yield* shares.holders(root.toString()).filter((peer) => peer !== net.self);
}

export async function probePeer(
  fetcher: Fetcher,
  root: CID,
  options: FetchOptions,
): Promise<ProbeResult> {
  try {
    const { sources, bytes } = await fetcher.fetch(root, options);
    const isDirect = sources[0]?.transport === "direct";
    const connection = isDirect ? "a direct connection" : "the libp2p connection";
    return { copy: "present", detail: `sends it over ${connection}`, bytes };
  } catch (error) {
    if (!(error instanceof FetchError)) throw error;
    const [source] = error.sources;
    if (source === undefined) return { copy: "unknown", detail: error.message, bytes: 0 };
    const { absent, damaged, failure, bytes } = source;
    const isMissing = absent + damaged > 0 || failure?.code === "CORRUPT";
    const detail = problemOf(source) ?? error.message;
    return { copy: isMissing ? "missing" : "unknown", detail, bytes };
  }
}

/**
 * Follows a few random paths from the root to leaves, so that a member cannot know which blocks it will have to send. Paths
 * end early in a DAG that is too deep: somebody may have made it to waste traffic.
 */
export function randomPaths(root: CID, random: Random): LinkSelector {
  const paths = new Map<string, number>([[cidMapKey(root), transferLimits.probePaths]]);
  let nodes = 0;
  return (cid, bytes) => {
    const links = orderedLinks(cid, bytes);
    const selected = new Map<string, CID>();
    if (links.length === 0 || ++nodes > transferLimits.probeNodesMax) return [];
    for (let left = paths.get(cidMapKey(cid)) ?? 1; left > 0; left--) {
      const link = links[new BinaryReader(random.bytes(4)).u32() % links.length]!;
      const key = cidMapKey(link);
      selected.set(key, link);
      paths.set(key, (paths.get(key) ?? 0) + 1);
    }
    return [...selected.values()];
  };
}

function rateLimits(total: string, perPeer: string): ByteRateLimits {
  return { all: parseRateLimit(total), perPeer: parseRateLimit(perPeer) };
}
