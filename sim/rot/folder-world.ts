/** A world of folders whose blocks travel through the real fetcher and server, so that refusals reach the holder as they would. */
import { CoterieError } from "../../src/core/errors.ts";
import type { BulkChannel, BulkNet, Machine as Host, PeerId } from "../../src/core/ports.ts";
import { blockFetcher, blockServer } from "../../src/features/files/folders/block-exchange.ts";
import type { BlockSource } from "../../src/features/files/folders/engine/parts.ts";
import { SourceSearch } from "../../src/features/files/folders/source-search.ts";
import type { BlockServer } from "../../src/features/files/transfer/server.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { silentLog } from "../../harness/silent-log.ts";
import type { Machine, Running } from "../folders/machine.ts";
import { World } from "../folders/world.ts";

const common = {
  log: silentLog,
  metrics: createMetrics(),
  rateLimiter: { spend: () => Promise.resolve() },
  hasher: { sha256: () => Promise.reject(new Error("the blocks are too small for a thread")) },
  machine: { isMetered: false } as Host,
};

export class FolderWorld extends World {
  /** If set, holders never check a block that they are asked for again, as before 0.8.0. */
  areHoldersOld = false;
  readonly #servers = new WeakMap<Running, BlockServer>();

  override readonly sourceOf = (machine: Machine): BlockSource => {
    const holders = (): PeerId[] =>
      this.peersOf(machine).flatMap((each) => (this.silent.has(each) ? [] : each.peer));
    const bulk: BulkNet = {
      open: async (peer) => this.#open(machine, peer),
      on: () => () => undefined,
    };
    return {
      problem: () => (holders().length > 0 ? undefined : "no member that has it is online"),
      fetch: (...request) => {
        const { clock } = machine.running!;
        const search = new SourceSearch({ clock, holders, isConnected: () => true });
        return blockFetcher({ ...common, bulk, clock }, search)(...request);
      },
    };
  };

  /** Resolves with the result, after as much virtual time as the work needs. */
  async during<Result>(work: Promise<Result>): Promise<Result> {
    let isOver = false;
    void Promise.allSettled([work]).then(() => (isOver = true));
    await this.time.runUntil(this.time.nowMs + 600_000, () => isOver);
    if (!isOver) throw new Error("the work has not ended");
    return work;
  }

  #open(from: Machine, peer: PeerId): BulkChannel {
    const { running } = this.machines.find((each) => each.peer === peer)!;
    if (running === undefined) throw new CoterieError("UNREACHABLE", "it is down");
    const server =
      (this.areHoldersOld ? undefined : this.#servers.get(running)) ??
      blockServer({ ...common, clock: running.clock }, running, "writer", () => undefined);
    this.#servers.set(running, server);
    const [near, far] = channelPair(peer, from.peer);
    server.handle(far);
    return near;
  }
}

function channelPair(...peers: [PeerId, PeerId]): [BulkChannel, BulkChannel] {
  const closed = Promise.withResolvers<void>();
  const writers: ReadableStreamDefaultController<Uint8Array>[] = [];
  let open = 2;
  const endOf = (side: number): BulkChannel => ({
    peer: peers[side]!,
    purpose: "blocks",
    transport: "libp2p",
    bytesIn: 0,
    bytesOut: 0,
    chunks: new ReadableStream<Uint8Array>({
      start: (writer) => void (writers[1 - side] = writer),
    }),
    write: async (bytes) => writers[side]!.enqueue(bytes),
    end: async () => {
      writers[side]!.close();
      if (--open === 0) closed.resolve();
    },
    abort: () => {
      for (const writer of writers) writer.error(new CoterieError("UNREACHABLE", "it was reset"));
      closed.resolve();
    },
    onClose: (handler) => void closed.promise.then(handler),
  });
  return [endOf(0), endOf(1)];
}
