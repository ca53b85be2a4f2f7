/** A member with real packs and real transfers. It starts and stops as src/features/files/shares/index.ts does, and it can crash. */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Hasher, Store } from "../../../src/core/ports.ts";
import { sha256Of } from "../../../src/features/files/transfer/cid.ts";
import { CopyRepair } from "../../../src/features/files/shares/copies/copy-repair.ts";
import {
  takePackStopRecord,
  writePackStopRecord,
} from "../../../src/features/files/shares/copies/clean-stop.ts";
import {
  startTransfers,
  type TransfersDeps,
} from "../../../src/features/files/transfer/transfer.ts";
import { unlessFailing } from "../../../src/host/files.ts";
import { systemClock as clock, systemRandom } from "../../../src/host/system.ts";
import { openBlocks } from "../../../harness/shares/fixture.ts";
import { startMember } from "../../../harness/shares/memory-member.ts";
import type { Network } from "../../../harness/shares/memory-network.ts";
import { pluggedIn } from "../../../harness/machine.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { silentLog } from "../../../harness/silent-log.ts";
import type { Wires } from "./wires.ts";

type Running = Awaited<ReturnType<typeof startMember>> & {
  readonly repair: CopyRepair;
  readonly stopServing: () => void;
};

const hasher: Hasher = { sha256: async (bytes) => ({ bytes, digest: sha256Of(bytes) }) };
const unlimited = { spend: async (): Promise<void> => undefined };
const allRows = { from: Uint8Array.of(0), to: Uint8Array.of(255) };

export class ShareMachine {
  readonly peer: string;
  readonly folder: string;
  readonly store: Store;
  running: Running | undefined;
  /** Called after each transaction. */
  onCommit: () => void = () => undefined;
  readonly #network: Network;
  readonly #wires: Wires;
  readonly #packs: string;

  constructor(peer: string, directory: string, network: Network, wires: Wires) {
    this.peer = peer;
    this.folder = join(directory, peer);
    this.#packs = join(this.folder, "blocks");
    this.#network = network;
    this.#wires = wires;
    mkdirSync(this.folder);
    const store = memoryStore();
    this.store = {
      ...store,
      transaction: (work) => {
        const result = store.transaction(work);
        this.onCommit();
        return result;
      },
    };
  }

  get files(): Running["files"] {
    return this.running!.files;
  }

  /** Returns true if the pack seal has spared it the search for lost blocks. */
  async start(): Promise<boolean> {
    const { folder, peer, store } = this;
    const recordedWholeAt = takePackStopRecord(this.#sealDeps);
    const disk = { ...(await openBlocks(folder, { store })), folder };
    const transfers = startTransfers({
      ...disk,
      clock,
      hasher,
      net: this.#wires.netOf(peer),
      node: { penalize: () => undefined },
      machine: pluggedIn,
      random: systemRandom,
      log: silentLog,
      shares: this.#network.stateOf(peer),
      sizeOf: () => undefined,
      rateLimiters: { upload: unlimited, download: unlimited },
    } as unknown as TransfersDeps);
    const concurrent = (): number => 2;
    const options = { disk, clock, hasher, concurrent, transfers, isReplicating: true };
    const member = await startMember(this.#network, peer, options);
    await member.pins.adopt(() => new Map());
    const repair = new CopyRepair({ ...member, concurrent, recordedWholeAt });
    repair.start();
    this.running = { ...member, repair, stopServing: transfers.stopServing };
    return recordedWholeAt !== undefined;
  }

  /** What `beforeSeal` does to the packs is hidden from their stat data. */
  async stop(beforeSeal = (): void => undefined): Promise<void> {
    const { announcer, blocks, repair, stop, stopServing } = this.running!;
    this.running = undefined;
    stopServing();
    this.#network.setStatus(this.peer, "offline");
    await Promise.all([stop(), repair.stop(), announcer.stop()]);
    await blocks.close();
    beforeSeal();
    if (repair.wholeAt !== undefined) writePackStopRecord(this.#sealDeps, repair.wholeAt);
  }

  /** Records the disk as it is now. The returned function stops the member, and leaves it with that disk. */
  prepareCrash(): () => Promise<void> {
    const rows = [...this.store.range(allRows)];
    const packs = new Map(
      this.#packPaths().map((path) => [path, unlessFailing(() => readFileSync(path))]),
    );
    return async () => {
      await this.stop();
      for (const path of this.#packPaths()) if (packs.get(path) === undefined) rmSync(path);
      for (const [path, bytes] of packs) if (bytes !== undefined) writeFileSync(path, bytes);
      this.store.transaction((tx) => {
        for (const { key } of Array.from(tx.range(allRows))) tx.remove(key);
        for (const { key, value } of rows) tx.put(key, value);
      });
    };
  }

  #packPaths(): string[] {
    return readdirSync(this.#packs).map((name) => join(this.#packs, name));
  }

  get #sealDeps(): Parameters<typeof takePackStopRecord>[0] {
    const node = { state: { storeId: this.peer }, paths: { blocks: this.#packs } };
    return { ...node, store: this.store, log: silentLog } as never;
  }
}
