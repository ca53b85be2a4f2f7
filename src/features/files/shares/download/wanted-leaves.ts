/** Collects the leaves that a download lacks, and fetches them in batches: one is transferred while the next is collected. */
import type { CID } from "multiformats/cid";
import type { CoterieError } from "../../../../core/errors.ts";
import { type Blocks, discardingBlocks } from "../../transfer/cid.ts";
import { isUnavailable } from "../dag/dag.ts";
import { fileLimits } from "../limits.ts";
import { cidMapKey } from "../../transfer/missing-blocks.ts";
import type { LeafWriter, Place } from "./leaf-writer.ts";

export type FetchLeaves = (leaves: readonly CID[], into: Blocks) => Promise<void>;

type Batch = {
  readonly leaves: Map<string, { readonly cid: CID; readonly places: Place[] }>;
  readonly afterwards: (() => Promise<void>)[];
  items: number;
};

const emptyBatch = (): Batch => ({ leaves: new Map(), afterwards: [], items: 0 });

export class WantedLeaves {
  readonly #fetch: FetchLeaves;
  readonly #writer: LeafWriter;
  #next = emptyBatch();
  #running: Promise<void> = Promise.resolve();
  /** Why no member answered. Later batches would only wait for the same timeouts. */
  #outage: CoterieError | undefined;

  constructor(fetch: FetchLeaves, writer: LeafWriter) {
    this.#fetch = fetch;
    this.#writer = writer;
  }

  get isFull(): boolean {
    return this.#next.items >= fileLimits.downloadBatchLeaves;
  }

  /** A leaf with several places in a batch is fetched once. */
  add(cid: CID, place: Place): void {
    const key = cidMapKey(cid);
    this.#next.leaves.getOrInsert(key, { cid, places: [] }).places.push(place);
    this.#next.items++;
  }

  /** Runs the work once all leaves that were added so far are written or skipped. */
  afterwards(work: () => Promise<void>): void {
    this.#next.afterwards.push(work);
    this.#next.items++;
  }

  /** Begins to fetch what was added, once the batch before it is done. */
  async send(): Promise<void> {
    await this.#running;
    this.#running = this.#run(this.#next);
    this.#running.catch(() => undefined); // `settled` and the next call report it
    this.#next = emptyBatch();
  }

  /** Settles with the batch that was sent last. */
  settled(): Promise<void> {
    return this.#running;
  }

  async #run(batch: Batch): Promise<void> {
    let error = this.#outage ?? (await this.#attempt(batch));
    // A holder that was dropped for a wrong block has checked it by now, and may send the others.
    if (error?.code === "CORRUPT") error = await this.#attempt(batch);
    if (error?.code === "UNREACHABLE" || error?.code === "TIMEOUT") this.#outage = error;
    for (const { places } of batch.leaves.values()) for (const { file } of places) file.skip(error);
    for (const work of batch.afterwards) await work();
  }

  /** Removes the leaves that it has written from the batch. Resolves with why the others are unavailable. */
  async #attempt({ leaves }: Batch): Promise<CoterieError | undefined> {
    if (leaves.size === 0) return undefined;
    let writing: Promise<void> | "ended" = Promise.resolve();
    const putMany: Blocks["putMany"] = async (blocks) => {
      // A fetch that has failed still hands over what it had received.
      if (writing === "ended") return;
      const pieces = blocks.flatMap(({ cid, bytes }) => {
        const key = cidMapKey(cid);
        const places = leaves.get(key)?.places ?? [];
        leaves.delete(key);
        return places.map((place) => ({ ...place, cid, bytes }));
      });
      writing = writing.then(() => this.#writer.write(pieces)); // A failure must stay.
      await writing;
    };
    const cids = Array.from(leaves.values(), ({ cid }) => cid);
    const [fetched] = await Promise.allSettled([
      this.#fetch(cids, { ...discardingBlocks, putMany }),
    ]);
    const last = writing;
    writing = "ended";
    await last;
    if (fetched.status === "fulfilled") return undefined;
    if (isUnavailable(fetched.reason)) return fetched.reason;
    throw fetched.reason;
  }
}
