/** Members that do nothing unless they are told, with copies and shares that a test sets directly. */
import { type FileHandle, open } from "node:fs/promises";
import type { CID } from "multiformats/cid";
import { onTestFinished, vi } from "vitest";
import type { Clock } from "../../../../../src/core/ports.ts";
import type { RetentionReason } from "../../../../../src/features/files/shares/blocks/index-rows.ts";
import type { Share } from "../../../../../src/features/files/shares/schemas.ts";
import { memoryStore } from "../../../../../harness/memory-store.ts";
import { blocksOfTest } from "../blocks/block-store-of-test.ts";
import { type Block, KiB, leaf, node } from "../../../../../harness/shares/fixture.ts";
import { member, quickClock } from "../member-of-test.ts";
import { Network } from "../../../../../harness/shares/memory-network.ts";

export type Version = { readonly cid: CID; readonly root: string; readonly blocks: Block[] };

/** All versions have the first block in common. */
function version(seed: number): Version {
  const leaves = [leaf(0), leaf(seed)];
  const top = node(leaves);
  return { cid: top.cid, root: top.cid.toString(), blocks: [...leaves, top] };
}

export const [v1, v2, v3] = [version(1), version(2), version(3)] as const;

const handle = await open(import.meta.filename);
await handle.close();

export function idleGroup() {
  // No power fails here, and flushes would take most of the time.
  for (const flush of ["sync", "datasync"] as const) {
    const spy = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, flush).mockResolvedValue();
    onTestFinished(() => spy.mockRestore());
  }
  const network = new Network();
  const settings = { wallMs: 1e12, concurrent: 2 };
  const clock: Clock = {
    ...quickClock,
    wallMs: () => settings.wallMs,
    sleep: (delayMs, signal) => quickClock.sleep(Math.min(delayMs, 1), signal),
  };
  const join = async (peer: string) => {
    const disk = await blocksOfTest({ store: memoryStore(), clock });
    const concurrent = (): number => settings.concurrent;
    const parts = await member(network, peer, { disk, clock, concurrent, isReplicating: false });
    const { blocks, shares } = parts;
    /** Stores a complete copy, and reports it. */
    const hold = async (copy: Version, ...reasons: RetentionReason[]): Promise<void> => {
      const session = blocks.session();
      await blocks.putMany(copy.blocks);
      for (const reason of reasons) await blocks.retain(copy.cid, reason, { whole: true });
      session[Symbol.dispose]();
      await shares.setHeld(copy.root, true);
    };
    const reasonsOf = ({ cid }: Version): string => blocks.root(cid)?.reasons.join() ?? "";
    return { ...parts, hold, reasonsOf };
  };
  /** Sets the current versions of a name. They are Ann's and want two or three copies, unless `changes` says otherwise. */
  const share = (
    name: string,
    versions: readonly Version[],
    changes: Partial<Share> = {},
  ): void => {
    const usual = { name, owner: "ann", bytes: 2 * KiB, copiesMin: 2, copiesMax: 3 };
    network.both(
      name,
      versions.map(({ root }) => ({ ...usual, kind: "folder", root, ...changes })),
    );
    network.changed(name);
  };
  return { network, settings, join, share };
}
