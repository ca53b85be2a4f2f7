/** Getters and holders of blocks for tests of transfers, over real connections. */
import type { CID } from "multiformats/cid";
import { expect, onTestFinished } from "vitest";
import { concatBytes } from "../../../../src/core/codec.ts";
import type {
  BulkChannel,
  Clock,
  Hasher,
  PeerId,
  RateLimiter,
} from "../../../../src/core/ports.ts";
import type { Blocks } from "../../../../src/features/files/transfer/cid.ts";
import {
  Fetcher,
  type FetchOptions,
  type FetchReport,
} from "../../../../src/features/files/transfer/fetcher.ts";
import {
  blocksProtocol,
  ByteReader,
  decodeWants,
  encodeGroupHeader,
  wantHeaderBytes,
  wantsLength,
} from "../../../../src/features/files/transfer/frames.ts";
import { BlockServer } from "../../../../src/features/files/transfer/server.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { node, testNetwork, type TestNode } from "../../../net/fixture.ts";
import { hasher } from "../shares/hasher-of-test.ts";
import { MemoryBlocks } from "./memory-blocks.ts";
import { pluggedIn } from "../../../../harness/machine.ts";
import { silentLog } from "../../../../harness/silent-log.ts";

const unlimited: RateLimiter = { spend: async () => undefined };

/** Pauses between tries are short. */
export const impatient: Clock = {
  ...systemClock,
  sleep: (ms, signal) => systemClock.sleep(ms / 20, signal),
};
/** All time is. */
export const hurried: Clock = {
  ...impatient,
  monotonicMs: () => systemClock.monotonicMs() * 20,
  after: (ms, run) => systemClock.after(ms / 20, run),
};

/** A getter, and nodes connected with it that can be holders. */
export async function group(
  name: string,
  holders: number,
  clock = impatient,
  checks: Hasher = hasher,
  blocks?: Blocks,
) {
  const network = testNetwork(name);
  const getter = await node(network);
  const others: TestNode[] = [];
  for (let index = 0; index < holders; index++) {
    const other = await node(network);
    await getter.dial(other.addresses(), AbortSignal.timeout(10_000));
    others.push(other);
  }
  const here = new MemoryBlocks();
  const charged: PeerId[] = [];
  const fetcher = new Fetcher({
    bulk: getter.bulk,
    hasher: checks,
    blocks: blocks ?? here,
    rateLimiter: unlimited,
    clock,
    log: silentLog,
    metrics: getter.metrics,
    penalize: (peer) => charged.push(peer),
  });
  const get = (
    root: CID,
    sources: readonly TestNode[],
    options: Partial<FetchOptions> = {},
  ): Promise<FetchReport> =>
    fetcher.fetch(root, {
      sources: sources.map(({ self }) => self),
      signal: AbortSignal.timeout(120_000),
      ...options,
    });
  return { getter, others, here, charged, fetcher, get };
}

export function serve(
  holder: TestNode,
  blocks: MemoryBlocks,
  rateLimiter: RateLimiter = unlimited,
): void {
  const { metrics } = holder;
  const server = new BlockServer({
    blocks,
    rateLimiter,
    clock: systemClock,
    machine: pluggedIn,
    log: silentLog,
    metrics,
  });
  onTestFinished(holder.bulk.on(blocksProtocol, server));
}

/** A holder of its own kind: gives each want to `answer`, in order, until that throws. */
export function serveByHand(
  holder: TestNode,
  answer: (cid: CID, channel: BulkChannel, count: number) => Promise<Uint8Array> | Uint8Array,
): BulkChannel[] {
  const channels: BulkChannel[] = [];
  const talk = async (channel: BulkChannel): Promise<void> => {
    const reader = new ByteReader(channel, systemClock);
    let count = 0;
    for (;;) {
      const head = await reader.takeUnlessEnded(wantHeaderBytes);
      if (head === undefined) return channel.end();
      for (const cid of decodeWants(await reader.take(wantsLength(head)))) {
        await channel.write(await answer(cid, channel, count++));
      }
    }
  };
  holder.bulk.on(blocksProtocol, {
    handle: (channel) => {
      channels.push(channel);
      talk(channel).catch((error: Error) => channel.abort(error));
    },
  });
  return channels;
}

export function block(bytes: Uint8Array): Uint8Array {
  return concatBytes(encodeGroupHeader([{ kind: "block", size: bytes.length }]), bytes);
}

export async function honest(blocks: MemoryBlocks, cid: CID): Promise<Uint8Array> {
  return block((await blocks.get(cid))!);
}

export function stored(here: MemoryBlocks, there: MemoryBlocks): void {
  expect(here.blocks.size).toBe(there.blocks.size);
  for (const [name, bytes] of there.blocks) {
    expect(Buffer.compare(here.blocks.get(name)!, bytes), name).toBe(0);
  }
}
