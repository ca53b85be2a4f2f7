/** Members with shared files for tests, in a network in memory. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished, vi } from "vitest";
import type { Clock } from "../../../../src/core/ports.ts";
import type { Replicator } from "../../../../src/features/files/shares/copies/replicator.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { blocksOfTest } from "./blocks/block-store-of-test.ts";
import { bytesOf, KiB, MiB } from "../../../../harness/shares/fixture.ts";
import { hasher } from "./hasher-of-test.ts";
import { startMember } from "../../../../harness/shares/memory-member.ts";
import type { Network } from "../../../../harness/shares/memory-network.ts";

export { done } from "../../../../harness/shares/memory-member.ts";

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
  const given = { disk: opened, clock, hasher, isReplicating, concurrent };
  const started = await startMember(network, peer, given);
  onTestFinished(started.stop);
  return started;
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
