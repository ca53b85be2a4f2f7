/** Moves a folder's blocks with the protocol of shares, on channels of its own. They never reach the block store or the DHT. */
import type { CID } from "multiformats/cid";
import { CoterieError } from "../../core/errors.ts";
import type { BulkChannel, Hasher, PeerId } from "../../core/ports.ts";
import type { HeldScope } from "../../scopes/held-scope.ts";
import type { FeatureContext } from "../feature.ts";
import { blockCodecs, cidFromKey, discardingBlocks } from "../files/blocks/cid.ts";
import { Fetcher, FetchError, problemOf } from "../files/transfer/fetcher.ts";
import { BlockServer } from "../files/transfer/server.ts";
import type { RateLimiters } from "../files/transfer/transfer.ts";
import { distinctName } from "../namespace-errors.ts";
import { readLocalBlocks } from "./engine/local-blocks.ts";
import type { BlockSource, EngineDeps, FetchedBlock } from "./engine/parts.ts";
import { otherParticipants } from "./participants.ts";
import { SourceSearch } from "./source-search.ts";

export type TransferContext = FeatureContext & {
  readonly hasher: Hasher;
  readonly rateLimiters: RateLimiters;
};

/** For less, the round trips of a new socket cost more than libp2p's stream does. */
const socketBytesMin = 64 * 1024;

const purposeOf = ({ id }: HeldScope): string => `/coterie/folder/1.0.0/${id.slice(0, 32)}`;
const hashOf = ({ multihash }: CID): string => Buffer.from(multihash.digest).toString("hex");
const cidOf = (hash: string): CID =>
  cidFromKey(Buffer.concat([Uint8Array.of(blockCodecs.raw), Buffer.from(hash, "hex")]));

/** The other holders that are online and have access and a directory, the connected ones first. */
export function sourcesOf({ node, members }: FeatureContext, held: HeldScope): PeerId[] {
  const policy = node.scopes.policies.get(held.id);
  const holders = policy?.holders() ?? [];
  const alive = holders.filter(
    (peer) => peer !== node.scopes.self && members.status(peer) === "alive",
  );
  return [...new Set([...held.sync.neighbours, ...alive])].filter(
    (peer) => !policy?.listOnly.has(peer),
  );
}

export function blockSource(context: TransferContext, held: HeldScope): BlockSource {
  const { clock, machine, members, node } = context;
  const holders = (): PeerId[] => sourcesOf(context, held);
  const search = new SourceSearch({
    clock,
    holders,
    isConnected: (peer) => members.isConnected(peer),
  });
  return {
    problem: () => {
      if (machine.isMetered) return "downloads wait while the network is metered";
      if (holders().length > 0) return undefined;
      const policy = node.scopes.policies.get(held.id);
      return policy && otherParticipants(policy, node.scopes.self).length === 0
        ? "the other members have left the folder; one that has the file must join again"
        : "no member that has it is online";
    },
    async fetch(wanted, take, given, authors = () => []) {
      const missing = new Set(wanted.map(({ hash }) => hash));
      const refused = new AbortController();
      const signal = AbortSignal.any([given, refused.signal]);
      const fetcher = fetcherOf(context, held, async (blocks) => {
        await take(blocks).catch((error: unknown) => refused.abort(error));
        signal.throwIfAborted();
        for (const { hash } of blocks) missing.delete(hash);
      });
      const isSmall = wanted.reduce((sum, { length }) => sum + length, 0) < socketBytesMin;
      const options = {
        signal,
        skipsUnavailable: true,
        ...(isSmall && { transport: "libp2p" as const }),
      };
      let failure: unknown;
      const ask = async (sources: readonly PeerId[]): Promise<PeerId[]> => {
        const report = await fetcher
          .fetch(Array.from(missing, cidOf), { ...options, sources })
          .catch((error: unknown) => void (failure = error));
        signal.throwIfAborted();
        return report?.sources.flatMap(({ peer, blocks }) => (blocks > 0 ? peer : [])) ?? [];
      };
      await search.run({ missing, signal, authors, ask });
      if (missing.size > 0 && failure !== undefined) throw withSourceName(context, failure);
    },
  };
}

function fetcherOf(
  context: TransferContext,
  held: HeldScope,
  take: (blocks: readonly FetchedBlock[]) => Promise<void>,
): Fetcher {
  const { log, net, rateLimiters } = context;
  return new Fetcher({
    ...context,
    bulk: net.bulk,
    purpose: purposeOf(held),
    blocks: {
      ...discardingBlocks,
      putMany: (blocks) => take(blocks.map(({ cid, bytes }) => ({ hash: hashOf(cid), bytes }))),
    },
    rateLimiter: rateLimiters.download,
    // the source is dropped, but not banned: a file can change without its stat data
    penalize: (peer, reason) => log.warn("a member sent a wrong block", { peer, reason }),
  });
}

function withSourceName(context: TransferContext, error: unknown): unknown {
  const source = error instanceof FetchError && error.sources.find(({ failure }) => failure);
  if (!source) return error;
  const problem =
    source.failure?.code === "REFUSED"
      ? "it has left, paused or stopped the folder, or denies this node access"
      : problemOf(source);
  return new CoterieError(error.code, `${distinctName(context, source.peer)}: ${problem}`);
}

/** Returns a function that stops it. */
export function serveBlocks(
  context: TransferContext,
  held: HeldScope,
  folder: Pick<EngineDeps, "disk" | "index">,
  onServed: () => void,
): () => void {
  const channels = new Set<BulkChannel>();
  const serverFor = (isWriter: boolean): BlockServer => {
    const get = batched((hashes: string[]) => {
      onServed();
      return readLocalBlocks(folder, hashes, isWriter ? "writer" : "reader");
    });
    const blocks = { ...discardingBlocks, get: (cid: CID) => get(hashOf(cid)) };
    const authorize = (peer: PeerId): void => {
      if (!held.sync.maySendTo(peer) || (isWriter && !held.sync.mayWrite(peer))) throw denial();
    };
    return new BlockServer({
      ...context,
      blocks,
      authorize,
      rateLimiter: context.rateLimiters.upload,
    });
  };
  const [forReaders, forWriters] = [serverFor(false), serverFor(true)];
  const stop = context.net.bulk.on(purposeOf(held), {
    get isOpen() {
      return forReaders.isOpen;
    },
    channelsMax: forReaders.channelsMax,
    channelsPerPeerMax: forReaders.channelsPerPeerMax,
    handle(channel) {
      if (!held.sync.maySendTo(channel.peer)) return channel.abort(denial());
      channels.add(channel);
      channel.onClose(() => channels.delete(channel));
      (held.sync.mayWrite(channel.peer) ? forWriters : forReaders).handle(channel);
    },
  });
  return () => {
    stop();
    for (const channel of channels)
      channel.abort(new CoterieError("UNREACHABLE", "it has stopped"));
  };
}

const denial = (): CoterieError => new CoterieError("REFUSED", "no access to the folder");

/** Calls that are made together become one request to the disk thread. */
function batched<Key, Value>(
  read: (keys: Key[]) => Promise<Value[]>,
): (key: Key) => Promise<Value> {
  let open: { readonly keys: Key[]; readonly values: Promise<Value[]> } | undefined;
  return async (key) => {
    const keys: Key[] = open?.keys ?? [];
    open ??= { keys, values: Promise.resolve().then(() => ((open = undefined), read(keys))) };
    const at = keys.push(key) - 1;
    return (await open.values)[at]!;
  };
}
