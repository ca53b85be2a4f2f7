/** Members with shared files for tests, in a network in memory. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished, vi } from "vitest";
import type { Clock } from "../../../src/core/ports.ts";
import { Announcer } from "../../../src/features/files/copies/announcer.ts";
import { createContentStore } from "../../../src/features/files/content.ts";
import { DropProof } from "../../../src/features/files/copies/drop-copy.ts";
import { Files } from "../../../src/features/files/files.ts";
import { HeldVersions } from "../../../src/features/files/copies/held-versions.ts";
import { LocalCopies } from "../../../src/features/files/copies/local-copies.ts";
import { PinFetcher } from "../../../src/features/files/pins/pin-fetcher.ts";
import { openPinFile, pinFileName } from "../../../src/features/files/pins/pin-file.ts";
import { Pins } from "../../../src/features/files/pins/pins.ts";
import { ReadRequests } from "../../../src/features/files/copies/read-requests.ts";
import { Replicator } from "../../../src/features/files/copies/replicator.ts";
import type { FilesProgress } from "../../../src/features/files/schemas.ts";
import { ShareCatalog } from "../../../src/features/files/share-catalog.ts";
import { ShareData } from "../../../src/features/files/copies/share-data.ts";
import { ShareProtection } from "../../../src/features/files/share-protection.ts";
import { createMetrics } from "../../../src/host/observability/metrics.ts";
import { systemClock, systemRandom } from "../../../src/host/system.ts";
import { blocksOfTest } from "./blocks/block-store-of-test.ts";
import { bytesOf, KiB, MiB } from "./fixture.ts";
import { hasher } from "./hasher-of-test.ts";
import type { Network } from "./memory-network.ts";
import { silentLog } from "../../support/silent-log.ts";

export const { signal } = new AbortController();
export const options = { replace: false, links: "refuse" } as const;
export const patience = { timeout: 10_000, interval: 20 };

/** A hundred times faster: the replicator waits seconds for changes to settle. */
const beganMs = systemClock.wallMs();
export const quickClock: Clock = {
  ...systemClock,
  wallMs: () => beganMs + 100 * (systemClock.wallMs() - beganMs),
  after: (delayMs, run) => systemClock.after(delayMs / 100, run),
};

/** A member of a network in memory, with a block store on the disk. With `disk`, it restarts on that one. */
export async function member(
  network: Network,
  peer: string,
  {
    isReplicating = true,
    quotaBytes = 2 ** 40,
    clock = quickClock,
    concurrent = (): number => 2,
    disk = undefined as Awaited<ReturnType<typeof blocksOfTest>> | undefined,
  } = {},
) {
  const opened = disk ?? (await blocksOfTest({ quotaBytes: () => quotaBytes, clock }));
  const { blocks, folder, store } = opened;
  const pinFile = await openPinFile(join(folder, pinFileName));
  network.join(peer, blocks);
  const { providers } = network;
  const base = {
    blocks,
    hasher,
    shares: network.stateOf(peer),
    held: new HeldVersions({ store, clock, log: silentLog }),
    candidates: network.candidatesOf(peer),
    fetcher: network.fetcherOf(peer),
    providers,
    announcer: new Announcer({ blocks, providers, clock, log: silentLog }),
    clock,
    random: systemRandom,
    log: silentLog,
    metrics: createMetrics(),
    local: new LocalCopies({ blocks, clock }),
    askerOf: network.askerOf.bind(network, peer),
    runsVersionBefore: (other: string) => network.outdated.has(other),
  };
  const catalog = new ShareCatalog(base);
  await catalog.start();
  const proof = new DropProof({ ...base, catalog, concurrent });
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
  onTestFinished(stop);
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
  const files = new Files(deps);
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

/** Waits until each of the members has scanned all shares that many more times. */
export async function severalScans(
  network: Network,
  members: readonly { readonly replicator: Replicator }[],
  count = 10,
): Promise<void> {
  const results = () => members.map(({ replicator }) => replicator.shortShares); // a new array after each scan
  for (let scan = 0; scan < count; scan++) {
    const before = results();
    network.changed();
    await vi.waitUntil(() => results().every((result) => !before.includes(result)), patience);
  }
}

export async function done<Result>(
  progress: AsyncIterable<FilesProgress<Result>>,
): Promise<Result> {
  for await (const { result } of progress) if (result !== undefined) return result;
  throw new Error("no result");
}

export async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

/** Writes a folder with one large and five small files that follow from the seed. */
export function plant(folder: string, seed: number): string {
  const path = join(folder, `share-${seed}`);
  mkdirSync(path);
  writeFileSync(join(path, "large"), bytesOf(seed, 2 * MiB));
  for (let index = 0; index < 5; index++)
    writeFileSync(join(path, `${index}`), bytesOf(seed + index, KiB));
  return path;
}
