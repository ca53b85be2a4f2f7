/** Reads blocks from the keeper, or from the folder, and remembers which objects have failed. */
import { CoterieError } from "../../../../core/errors.ts";
import { Semaphore } from "../../../../core/semaphore.ts";
import type { FetchedBlock } from "../../folders/engine/parts.ts";
import {
  type Block,
  blocksOf,
  type FileContent,
  levelSizes,
  parseHashList,
} from "../../folders/model/content.ts";
import { openBlock } from "../format/blocks.ts";
import { idOf } from "../format/commit.ts";
import { type BlockRef, decodeRecords, type LogRecord } from "../format/records.ts";
import { keeperLimits } from "../limits.ts";
import type { Range } from "../protocol.ts";
import type { Parts } from "./parts.ts";

const blocksPerTurn = 256;

/** A file's hash lists and chunks. Unless `isWhole`, a list is nowhere to be found, and what it names is left out. */
export type FileBlocks = { readonly blocks: readonly Block[]; readonly isWhole: boolean };

export const sizeOfAll = (blocks: readonly BlockRef[]): number =>
  blocks.reduce((sum, { length }) => sum + length, 0);

/** Returns a single undefined for what cannot be read. */
function decode(plain: Uint8Array | undefined): (LogRecord | undefined)[] {
  try {
    if (plain !== undefined) return decodeRecords(plain);
  } catch (error) {
    if (!(error instanceof CoterieError) || error.code !== "BAD_FORMAT") throw error;
  }
  return [undefined];
}

/** Returns the runs of pages that contain the blocks. */
export function pagesOf(refs: readonly BlockRef[], pageBytes: number): Range[] {
  const ranges: { offset: number; length: number }[] = [];
  for (const { offset, length, objectBytes } of refs.toSorted((a, b) => a.offset - b.offset)) {
    const from = offset - (offset % pageBytes);
    const to = Math.min(objectBytes, Math.ceil((offset + length) / pageBytes) * pageBytes);
    const last = ranges.at(-1);
    if (last === undefined || from > last.offset + last.length)
      ranges.push({ offset: from, length: to - from });
    else last.length = Math.max(last.length, to - last.offset);
  }
  return ranges;
}

function positionIn(ranges: readonly Range[], offset: number): number {
  return ranges.reduce(
    (sum, range) => sum + Math.min(range.length, Math.max(0, offset - range.offset)),
    0,
  );
}

export class BlockReader {
  readonly #parts: Parts;
  readonly #onDamage: () => void;
  /** Valid for one epoch of the ledger. */
  #failed = { epoch: 0, objects: new Set<string>(), blocks: new Set<string>() };

  constructor(parts: Parts, onDamage: () => void) {
    this.#parts = parts;
    this.#onDamage = onDamage;
  }

  /** The objects that did not have a block which the ledger expects there. */
  get failedObjects(): ReadonlySet<string> {
    return this.#failures.objects;
  }

  /** True if the last read of this block has failed. */
  hasFailed(hash: string): boolean {
    return this.#failures.blocks.has(`${this.#parts.ledger.find(hash)?.object} ${hash}`);
  }

  noteFailed(object: string): void {
    const { objects } = this.#failures;
    if (objects.has(object)) return;
    objects.add(object);
    this.#onDamage();
  }

  get #failures() {
    const { epoch } = this.#parts.ledger;
    if (this.#failed.epoch !== epoch)
      this.#failed = { epoch, objects: new Set(), blocks: new Set() };
    return this.#failed;
  }

  /** Yields the records of an envelope and of its segments, and undefined for each part that is damaged. */
  async *recordsIn(plain: Uint8Array | undefined): AsyncGenerator<LogRecord | undefined, void> {
    for (const record of decode(plain)) {
      if (record?.kind !== "segment") yield record;
      else for (const block of record.blocks) yield* decode((await this.read([block]))[0]);
    }
  }

  /** The blocks must be in one object. Resolves with undefined for each that is damaged. */
  async read(refs: readonly BlockRef[], signal?: AbortSignal): Promise<(Uint8Array | undefined)[]> {
    const { ledger, metrics, remote, sizes } = this.#parts;
    const { object } = refs[0]!;
    const ranges = pagesOf(refs, sizes.pageBytes);
    const pages = await remote.get(object, ranges, signal);
    metrics.count("keepers.bytes_received", pages.length);
    const blocks = await this.#mapInTurns(refs, ({ hash, offset, length, key }) => {
      const at = positionIn(ranges, offset);
      const bytes = openBlock({ key, sealed: pages.subarray(at, at + length) });
      return bytes !== undefined && idOf(bytes) === hash ? bytes : undefined;
    });
    for (const [at, { hash }] of refs.entries()) {
      // A checkpoint may have deleted the object since its blocks were looked up.
      const isDamaged = !blocks[at] && ledger.find(hash)?.object === object;
      this.#failures.blocks[isDamaged ? "add" : "delete"](`${object} ${hash}`);
      if (isDamaged) this.noteFailed(object);
    }
    return blocks;
  }

  /** Passes on the blocks that the keeper has intact, and skips the rest. */
  async fetch(
    hashes: Iterable<string>,
    take: (blocks: readonly FetchedBlock[]) => Promise<void>,
    signal?: AbortSignal,
    findElsewhere?: (hash: string) => BlockRef | undefined,
  ): Promise<void> {
    const { ledger } = this.#parts;
    const found = await this.#mapInTurns(
      [...hashes],
      (hash) => ledger.find(hash) ?? findElsewhere?.(hash),
    );
    const refs = found.filter((ref) => ref !== undefined);
    const queue = Map.groupBy(refs, ({ object }) => object)
      .values()
      .toArray();
    const takers = new Semaphore(1);
    const work = async (): Promise<void> => {
      for (let group; (group = queue.shift());) {
        const read = await this.read(group, signal);
        const blocks = group.flatMap(({ hash }, at) => (read[at] ? { hash, bytes: read[at] } : []));
        await takers.run(() => take(blocks), signal);
      }
    };
    // No call of `take` may outlast this one, so all workers end before a failure is passed on.
    const workers = Array.from({ length: keeperLimits.transfersAtOnce }, () =>
      work().finally(() => (queue.length = 0)),
    );
    for (const result of await Promise.allSettled(workers))
      if (result.status === "rejected") throw result.reason;
  }

  /** A pack of tiny files has thousands of blocks, and a check names all blocks of the copy. */
  async #mapInTurns<T, Result>(items: readonly T[], map: (item: T) => Result): Promise<Result[]> {
    const results: Result[] = [];
    for (const item of items)
      if (results.push(map(item)) % blocksPerTurn === 0) await this.#parts.breathe();
    return results;
  }

  /** Resolves with undefined for each block that the folder lacks. */
  async readLocal(hashes: readonly string[]): Promise<(Uint8Array | undefined)[]> {
    return (await this.#parts.contents()?.read(hashes)) ?? hashes.map(() => undefined);
  }

  /** The blocks must be in one object. Resolves with undefined for each that neither the folder nor the keeper has. */
  async readAnywhere(refs: readonly BlockRef[]): Promise<(Uint8Array | undefined)[]> {
    const local = await this.readLocal(refs.map(({ hash }) => hash));
    const others = refs.filter((_, at) => local[at] === undefined);
    const fetched = (others.length === 0 ? [] : await this.read(others)).values();
    return local.map((bytes) => bytes ?? fetched.next().value);
  }

  async blocksOf({ hash, size }: FileContent): Promise<FileBlocks> {
    const { chunkBytes } = this.#parts;
    let blocks: Block[] = [];
    let hashes = [hash];
    for (const levelSize of levelSizes(size, chunkBytes)) {
      blocks = [...blocks, ...blocksOf(hashes, levelSize, chunkBytes)];
      if (levelSize === size) break;
      const local = await this.readLocal(hashes);
      const lists = new Map(hashes.map((each, at) => [each, local[at]]));
      await this.fetch(
        hashes.filter((each) => lists.get(each) === undefined),
        async (fetched) => fetched.forEach((block) => lists.set(block.hash, block.bytes)),
      );
      if (lists.values().some((list) => list === undefined)) return { blocks, isWhole: false };
      hashes = hashes.flatMap((each) => parseHashList(lists.get(each)!));
    }
    return { blocks, isWhole: true };
  }
}
