/** Both ends of a transfer of a folder's blocks, apart from who may take part. */
import type { CID } from "multiformats/cid";
import { CoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { blockCodecs, type Blocks, cidFromKey, discardingBlocks } from "../transfer/cid.ts";
import { Fetcher, type FetcherDeps } from "../transfer/fetcher.ts";
import { BlockServer, type BlockServerDeps } from "../transfer/server.ts";
import { checkBlock, locateBlock, readLocalBlocks } from "./engine/local-blocks.ts";
import type { BlockSource, EngineDeps } from "./engine/parts.ts";
import type { SourceSearch } from "./source-search.ts";

/** For less, the round trips of a new socket cost more than libp2p's stream does. */
const socketBytesMin = 64 * 1024;

const hashOf = ({ multihash }: CID): string => multihash.digest.toHex();
const cidOf = (hash: string): CID =>
  cidFromKey(Buffer.concat([Uint8Array.of(blockCodecs.raw), Buffer.from(hash, "hex")]));

export function blockFetcher(
  deps: Omit<FetcherDeps, "blocks" | "penalize">,
  search: SourceSearch,
): BlockSource["fetch"] {
  return async (wanted, take, given, authors = () => []) => {
    const missing = new Set(wanted.map(({ hash }) => hash));
    const refused = new AbortController();
    const signal = AbortSignal.any([given, refused.signal]);
    const putMany: Blocks["putMany"] = async (received) => {
      const blocks = received.map(({ cid, bytes }) => ({ hash: hashOf(cid), bytes }));
      await take(blocks).catch((error: unknown) => refused.abort(error));
      signal.throwIfAborted();
      for (const { hash } of blocks) missing.delete(hash);
    };
    const fetcher = new Fetcher({
      ...deps,
      blocks: { ...discardingBlocks, putMany },
      penalize: () => undefined,
    });
    const isSmall = wanted.reduce((sum, { length }) => sum + length, 0) < socketBytesMin;
    const options = {
      signal,
      // A file can change without its stat data.
      forgivesWrongBlocks: true,
      skipsUnavailable: true,
      ...(isSmall && { transport: "libp2p" as const }),
    };
    let failure: unknown;
    const ask = async (sources: readonly PeerId[]): Promise<PeerId[]> => {
      const report = await fetcher
        .fetch(Array.from(missing, cidOf), { ...options, sources })
        .catch((error: unknown) => void (failure = error));
      signal.throwIfAborted();
      if (report?.sources.some(({ damaged }) => damaged > 0))
        failure ??= new CoterieError("CORRUPT", "no member that is online has an intact copy");
      return report?.sources.flatMap(({ peer, blocks }) => (blocks > 0 ? peer : [])) ?? [];
    };
    await search.run({ missing, signal, authors, ask });
    if (missing.size > 0 && failure !== undefined) throw failure;
  };
}

export function blockServer(
  deps: Omit<BlockServerDeps, "blocks">,
  folder: Pick<EngineDeps, "disk" | "index">,
  recipient: "writer" | "reader",
  onServed: () => void,
): BlockServer {
  const read = batched((hashes: string[]) => {
    onServed();
    return readLocalBlocks(folder, hashes, recipient);
  });
  const get = async (cid: CID): Promise<Uint8Array | undefined> => {
    const bytes = await read(hashOf(cid));
    const places = bytes ? [] : (locateBlock(folder, hashOf(cid), recipient)?.places ?? []);
    if (places.some(({ path }) => folder.index.rot.all.has(path)))
      throw new CoterieError("CORRUPT", "its file is damaged");
    return bytes;
  };
  const isIntact = (cid: CID): Promise<boolean> => checkBlock(folder, hashOf(cid));
  return new BlockServer({ ...deps, blocks: { ...discardingBlocks, get, isIntact } });
}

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
