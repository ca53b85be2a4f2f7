/** The parts of shared files, wired to a network in memory. The simulator uses it too, so it does not import Vitest. */
import { join } from "node:path";
import type { Clock, Hasher } from "../../src/core/ports.ts";
import { Announcer } from "../../src/features/files/shares/copies/announcer.ts";
import { createContentStore } from "../../src/features/files/shares/content.ts";
import { DropProof } from "../../src/features/files/shares/copies/drop-copy.ts";
import { Shares } from "../../src/features/files/shares/shares.ts";
import { HeldVersions } from "../../src/features/files/shares/copies/held-versions.ts";
import { LocalCopies } from "../../src/features/files/shares/copies/local-copies.ts";
import { PinFetcher } from "../../src/features/files/shares/pins/pin-fetcher.ts";
import { openPinFile, pinFileName } from "../../src/features/files/shares/pins/pin-file.ts";
import { Pins } from "../../src/features/files/shares/pins/pins.ts";
import { ReadRequests } from "../../src/features/files/shares/copies/read-requests.ts";
import { Replicator } from "../../src/features/files/shares/copies/replicator.ts";
import type { FilesProgress } from "../../src/features/files/transfer/progress.ts";
import { ShareCatalog } from "../../src/features/files/shares/share-catalog.ts";
import { ShareData } from "../../src/features/files/shares/copies/share-data.ts";
import { ShareProtection } from "../../src/features/files/shares/share-protection.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { systemRandom } from "../../src/host/system.ts";
import type { Transfers } from "../../src/features/files/transfer/transfer.ts";
import { silentLog } from "../silent-log.ts";
import type { Opened } from "./fixture.ts";
import type { Network } from "./memory-network.ts";

type MemberOptions = {
  readonly disk: Opened & { readonly folder: string };
  readonly clock: Clock;
  readonly hasher: Hasher;
  readonly isReplicating: boolean;
  readonly concurrent: () => number;
  /** By default, blocks are copied between the block stores. */
  readonly transfers?: Pick<Transfers, "fetcher" | "providers">;
};

export async function startMember(network: Network, peer: string, options: MemberOptions) {
  const { clock, concurrent, disk, hasher, isReplicating } = options;
  const { blocks, folder, store } = disk;
  const pinFile = await openPinFile(join(folder, pinFileName));
  network.join(peer, blocks);
  const { fetcher, providers } = options.transfers ?? {
    fetcher: network.fetcherOf(peer),
    providers: network.providers,
  };
  const base = {
    blocks,
    hasher,
    shares: network.stateOf(peer),
    held: new HeldVersions({ store, clock, log: silentLog }),
    candidates: network.candidatesOf(peer),
    fetcher,
    providers,
    announcer: new Announcer({ blocks, providers, clock, log: silentLog }),
    clock,
    random: systemRandom,
    log: silentLog,
    metrics: createMetrics(),
    local: new LocalCopies({ blocks, clock }),
    askerOf: network.askerOf.bind(network, peer),
  };
  const catalog = new ShareCatalog(base);
  await catalog.start();
  const proof = new DropProof({ ...base, catalog });
  const parts = { ...base, catalog, proof };
  const replicator = new Replicator({ ...parts, concurrent });
  if (isReplicating) replicator.start();
  const data = new ShareData({ ...parts, store, replicator }, () => undefined);
  const reads = new ReadRequests(parts);
  network.answerers.set(peer, [data.answerer, reads]);
  const stop = async (): Promise<void> => {
    network.answerers.delete(peer);
    catalog.stop();
    base.local.stop();
    await Promise.all([proof.stop(), reads.stop(), replicator.stop()]);
  };
  const pins = new Pins(parts, pinFile);
  const pinFetcher = new PinFetcher({ ...parts, pins, concurrent });
  const deps = {
    ...parts,
    pins,
    pinFetcher,
    isDamaged: () => false,
    releaseUnneeded: async () => (isReplicating ? replicator.releaseUnneeded() : undefined),
    protection: new ShareProtection({
      self: peer,
      store,
      log: silentLog,
      hasher,
      nameOf: (id) => `node-${id}`,
    }),
    repairedAt: (root: string) => replicator.repairedAt.get(root),
  };
  const files = new Shares(deps);
  const content = createContentStore(deps, files);
  return {
    ...parts,
    files,
    pins,
    pinFetcher,
    replicator,
    content,
    store,
    folder,
    peer,
    data,
    stop,
  };
}

export async function done<Result>(
  progress: AsyncIterable<FilesProgress<Result>>,
): Promise<Result> {
  for await (const { result } of progress) if (result !== undefined) return result;
  throw new Error("no result");
}
