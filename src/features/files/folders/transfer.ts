/** Moves a folder's blocks with the protocol of shares, on channels of its own. They never reach the block store or the DHT. */
import { CoterieError } from "../../../core/errors.ts";
import type { BulkChannel, Hasher, PeerId } from "../../../core/ports.ts";
import type { HeldScope } from "../../../private-namespaces/held-scope.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { FetchError, problemOf } from "../transfer/fetcher.ts";
import type { BlockServer } from "../transfer/server.ts";
import type { RateLimiters } from "../transfer/transfer.ts";
import { distinctName } from "../../framework/namespace-errors.ts";
import { blockFetcher, blockServer } from "./block-exchange.ts";
import type { BlockSource, EngineDeps } from "./engine/parts.ts";
import { otherParticipants } from "./participants.ts";
import { type SealedSource, withSealedSource } from "./sealed-copies.ts";
import { SourceSearch } from "./source-search.ts";

export type TransferContext = FeatureContext & {
  readonly hasher: Hasher;
  readonly rateLimiters: RateLimiters;
  /** Undefined until that feature has started. */
  keepers(): SealedSource | undefined;
};

const purposeOf = ({ id }: HeldScope): string => `/coterie/folder/1.0.0/${id.slice(0, 32)}`;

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
  const { clock, machine, members, net, node, rateLimiters } = context;
  const holders = (): PeerId[] => sourcesOf(context, held);
  const search = new SourceSearch({
    clock,
    holders,
    isConnected: (peer) => members.isConnected(peer),
  });
  const fetch = blockFetcher(
    { ...context, bulk: net.bulk, purpose: purposeOf(held), rateLimiter: rateLimiters.download },
    search,
  );
  const source: BlockSource = {
    problem: () => {
      if (machine.isMetered) return "downloads wait while the network is metered";
      if (holders().length > 0) return undefined;
      const policy = node.scopes.policies.get(held.id);
      const { self } = node.scopes;
      if (!policy || otherParticipants(policy, self).length + policy.keepers().length > 0)
        return "no member that has it is online";
      return policy.everHolders.values().some((peer) => peer !== self)
        ? "the other members have left the folder; one that has the file must join again"
        : "this node has no copy of that version, and no other member has ever had the folder";
    },
    fetch: (...request) =>
      fetch(...request).catch((error: unknown) => Promise.reject(withSourceName(context, error))),
  };
  return withSealedSource(source, held.id, () =>
    machine.isMetered ? undefined : context.keepers(),
  );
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
    const authorize = (peer: PeerId): void => {
      if (!held.sync.maySendTo(peer) || (isWriter && !held.sync.mayWrite(peer))) throw denial();
    };
    const deps = { ...context, authorize, rateLimiter: context.rateLimiters.upload };
    return blockServer(deps, folder, isWriter ? "writer" : "reader", onServed);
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
