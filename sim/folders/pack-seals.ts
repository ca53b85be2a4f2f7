/**
 * Takes real packs through clean stops, crashes, other writers, damage and jumps of the clock. Whenever the pack seal spares a start the
 * search for lost blocks, the story walks all pins all the same, and compares (invariant 8).
 */
import { readdirSync, rmSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { encode } from "@ipld/dag-pb";
import type { CID } from "multiformats/cid";
import { BlockStore } from "../../src/features/files/shares/blocks/block-store.ts";
import { blockCodecs, cidFromKey, sha256Of } from "../../src/features/files/transfer/cid.ts";
import { CopyRepair } from "../../src/features/files/shares/copies/copy-repair.ts";
import {
  takePackStopRecord,
  writePackStopRecord,
} from "../../src/features/files/shares/copies/clean-stop.ts";
import { isWholeOnDisk } from "../../src/features/files/shares/dag/whole-on-disk.ts";
import { fileLimits } from "../../src/features/files/shares/limits.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { ProcessClock, VirtualTime } from "../engine/virtual-clock.ts";
import { SimDisk } from "../machine/sim-disk.ts";
import type { StoryResult } from "./restores.ts";
import { overwrite, SealStory } from "./seal-story.ts";

type Block = { readonly cid: CID; readonly bytes: Uint8Array };
type SealDeps = Parameters<typeof takePackStopRecord>[0];
type RepairDeps = ConstructorParameters<typeof CopyRepair>[0];

const sessions = 20;
/** About two pins. */
const packBytes = 600;
/** In real time, since the search reads real files. */
const searchMsMax = 60_000;
const { signal } = new AbortController();

/** A node with pins only, and no other member to fetch from. */
const alone = {
  catalog: { get: () => undefined, named: () => [] },
  held: { namesOf: () => [] },
  shares: { holders: () => [] },
  concurrent: () => 0,
} as unknown as RepairDeps;

export function simulatePackSeals(seed: number): Promise<StoryResult> {
  return new PackSealStory(seed, "pack").run();
}

function blockOf(codec: number, bytes: Uint8Array): Block {
  return { cid: cidFromKey(Uint8Array.of(codec, ...sha256Of(bytes))), bytes };
}

class PackSealStory extends SealStory {
  readonly #time = new VirtualTime(this.prng.fork("time"));
  readonly #disk = new SimDisk("node", this.prng.fork("disk"), { flushesEarly: true });
  /** The blocks of each pin, its root first. */
  readonly #pins: Block[][] = [];

  protected async play(): Promise<void> {
    for (let left = sessions; left > 0; left--) {
      this.passTime();
      if (this.prng.chance(0.15)) this.#damage(this.prng.pick(["overwrite", "truncate", "remove"]));
      await this.#session();
    }
  }

  /** Starts and stops as src/features/files/shares/index.ts does. */
  async #session(): Promise<void> {
    const folder = this.directory;
    const clock = new ProcessClock(this.#time, () => this.wallMs);
    // Virtual time stands still while the story waits for real files, so a pause would never end.
    clock.sleep = () => Promise.resolve();
    const store = this.#disk.open(clock);
    const deps = { clock, store, log: silentLog, metrics: createMetrics() };
    const node = { state: { storeId: new Uint8Array(16) }, paths: { blocks: folder } };
    const sealDeps = { ...deps, ...node } as unknown as SealDeps;
    const recordedWholeAt = takePackStopRecord(sealDeps);
    const blocks = await BlockStore.open({ ...deps, folder, packBytes, quotaBytes: () => 2 ** 30 });
    const repair = new CopyRepair({ ...alone, ...deps, blocks, recordedWholeAt });
    repair.start();
    if (recordedWholeAt !== undefined)
      this.onSkippedCheck(this.isDamageHidden || (await this.#areAllWhole(blocks, clock)));
    await this.#work(blocks, repair, recordedWholeAt !== undefined);
    await repair.stop();
    await blocks.close();
    this.#damageBeforeSeal();
    const hasCrashed = this.prng.chance(0.15);
    if (!hasCrashed && repair.wholeAt !== undefined) writePackStopRecord(sealDeps, repair.wholeAt);
    clock.end();
  }

  async #work(blocks: BlockStore, repair: CopyRepair, isSealed: boolean): Promise<void> {
    const prng = this.prng;
    if (this.#pins.length === 0 || prng.chance(0.3)) await this.#store(blocks, this.#newPin());
    // A brief session ends before its search.
    if (prng.chance(0.8)) {
      const deadline = AbortSignal.timeout(searchMsMax);
      while (repair.isSearchDue) {
        await this.#time.runUntil(this.#time.nowMs + fileLimits.replicatorIntervalMs);
        await setTimeout(1, undefined, { signal: deadline });
      }
      if (!isSealed) this.onFullCheck();
    }
    if (repair.damaged.length > 0 || prng.chance(0.2)) await this.#verify(blocks);
  }

  /** It comes after the packs are closed, where it cannot race with the collector. */
  #damageBeforeSeal(): void {
    const roll = this.prng.below(10);
    if (roll === 0) this.#damage("truncate");
    if (roll === 1) {
      // The seal has the packs' stat data from the stop, so it misses a write before that.
      this.#damage("overwrite");
      this.isDamageHidden = true;
    }
  }

  /** Reads every block, and often gets the lost ones again. */
  async #verify(blocks: BlockStore): Promise<void> {
    const checks = await Array.fromAsync(blocks.verify(signal));
    this.isDamageHidden = false;
    if (checks.some(({ intact }) => !intact)) this.findings.count("damaged packs found by a read");
    if (this.prng.chance(0.7)) for (const pin of this.#pins) await this.#store(blocks, pin);
  }

  async #areAllWhole(blocks: BlockStore, clock: ProcessClock): Promise<boolean> {
    for (const [root] of this.#pins)
      if (!(await isWholeOnDisk({ blocks, clock }, root!.cid, signal))) return false;
    return true;
  }

  #newPin(): Block[] {
    const leaves = [0, 1].map(() => blockOf(blockCodecs.raw, this.prng.bytes(40)));
    const links = encode({ Links: leaves.map(({ cid }) => ({ Hash: cid })) });
    this.#pins.push([blockOf(blockCodecs.dagPb, links), ...leaves]);
    return this.#pins.at(-1)!;
  }

  async #store(blocks: BlockStore, pin: readonly Block[]): Promise<void> {
    const session = blocks.session();
    await blocks.putMany(pin);
    await blocks.retain(pin[0]!.cid, "pinned", { whole: true });
    session[Symbol.dispose]();
  }

  #damage(how: "overwrite" | "truncate" | "remove"): void {
    const packs = readdirSync(this.directory)
      .toSorted()
      .map((name) => join(this.directory, name))
      .filter((file) => statSync(file).size > 0);
    if (packs.length === 0) return;
    const file = this.prng.pick(packs);
    const { size } = statSync(file);
    if (how === "overwrite") overwrite(file, 0, Buffer.alloc(size));
    else if (how === "truncate") truncateSync(file, this.prng.below(size));
    else rmSync(file);
  }
}
