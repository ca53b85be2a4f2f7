/**
 * Replaces the log by one commit, so that the keeper can delete the rest.
 *
 *  1. An entry of the log stays if it is live here, or if what replaces it is held back.
 *  2. A pack that is damaged or a quarter dead is rewritten, as far as there is room.
 *  3. A block that can be neither read nor replaced stays listed as lost, which tells a writer that has it to send it again.
 */
import { equals } from "uint8arrays/equals";
import { invariant } from "../../../core/invariant.ts";
import { supersedesEntry } from "../../../state/merge.ts";
import { mergeClasses } from "../../../state/format/entry.ts";
import type { BlockRef } from "../format/records.ts";
import type { BlockReader } from "./block-reader.ts";
import { Draft } from "./draft.ts";
import { isSparse, sizeOfAll } from "./garbage.ts";
import { Batch, type Item } from "./items.ts";
import { checkClocks, mayAppend, type Parts } from "./parts.ts";
import type { RemoteLog } from "./remote-log.ts";

type Earlier = { readonly item: Item; readonly batch: Batch };

const keyOf = ({ entry }: Item): string => `${entry.class} ${entry.type} ${entry.key}`;

export class Checkpoint {
  readonly #parts: Parts;
  readonly #log: RemoteLog;
  readonly #blocks: BlockReader;
  readonly #draft: Draft;
  /** The blocks of the entries that stay, and of those that wait for further blocks. */
  readonly #needed = new Set<string>();
  /** True if an entry stays whose list of blocks cannot be read now, so that any block may be one of its own. */
  #needsAll = false;
  /** The live entries that the log lacks, by key. */
  readonly #held = new Map<string, Item[]>();

  constructor(parts: Parts, log: RemoteLog, blocks: BlockReader) {
    this.#parts = parts;
    this.#log = log;
    this.#blocks = blocks;
    this.#draft = new Draft(parts, true);
  }

  async write(): Promise<void> {
    const { ledger } = this.#parts;
    invariant(
      mayAppend(this.#parts) && ledger.position.number === this.#log.kept.last,
      "only a complete copy that has read the whole log replaces it",
    );
    const isComplete = await this.#keepLive();
    if (this.#held.size > 0) await this.#keepPredecessors();
    if (!isComplete && ledger.position.end !== "none")
      await this.#draft.add({ kind: "end", vector: undefined });
    for (;;) {
      await this.#keepBlocks();
      const { number } = ledger.position;
      if (await this.#log.append(this.#draft)) return;
      // Starting over would let a busy writer starve this one, so its commits are taken as they are.
      for await (const bundle of this.#log.bundles(number + 1)) {
        const batch = new Batch(bundle);
        await this.#keep(
          batch,
          batch.items((hash) => ledger.hasEntry(hash)),
        );
      }
    }
  }

  /** Resolves with true if the checkpoint has all live entries. */
  async #keepLive(): Promise<boolean> {
    const { breathe, sync } = this.#parts;
    let isComplete = true;
    for (const slice of sync.copy.state.batchSlices(64 * 1024)) {
      checkClocks(this.#parts);
      await sync.copy.state.flushSigned();
      for (const { bundle } of slice) {
        const batch = new Batch(bundle);
        const held = await this.#keep(batch, batch.items());
        for (const item of held) this.#hold(item);
        isComplete &&= held.length === 0;
        await breathe();
      }
    }
    // The loop has ended in the turn in which it found no more.
    if (isComplete) await this.#draft.add({ kind: "end", vector: sync.deletions.sealedVector() });
    return isComplete;
  }

  /**
   * An entry of the log stays unless the keys of its blocks were in a damaged part. Of the others, those come along that a full keeper must
   * take: removals, and paths that need no new blocks, since a rename would otherwise be only a deletion.
   */
  async #mayStay({ file, hash: entryHash, isPath, isRemoval }: Item): Promise<boolean> {
    const { ledger } = this.#parts;
    const { blocks = [], isWhole = true } = file ? await this.#blocks.blocksOf(file) : {};
    for (const { hash } of blocks) this.#needed.add(hash);
    if (!ledger.hasEntry(entryHash))
      return isRemoval || (isPath && isWhole && blocks.every(({ hash }) => ledger.hasBlock(hash)));
    if (!blocks.every(({ hash }) => ledger.find(hash))) return false;
    this.#needsAll ||= !isWhole;
    return true;
  }

  /** Resolves with the items that cannot stay. */
  async #keep(batch: Batch, items: readonly Item[]): Promise<Item[]> {
    const [kept, left]: [Item[], Item[]] = [[], []];
    for (const item of items) ((await this.#mayStay(item)) ? kept : left).push(item);
    if (kept.length > 0) await this.#draft.add({ kind: "bundle", bundle: batch.only(kept) });
    return left;
  }

  #hold(item: Item): void {
    // An item of a log replaces nothing, and one key can have very many.
    if (item.entry.class === mergeClasses.appendOnly && item.entry.epoch === undefined) return;
    this.#held.set(keyOf(item), [...(this.#held.get(keyOf(item)) ?? []), item]);
  }

  /** Keeps the latest entries of the log that a held one replaces. */
  async #keepPredecessors(): Promise<void> {
    const { breathe, ledger } = this.#parts;
    const latest = new Map<string, Earlier[]>();
    for await (const bundle of this.#log.bundles(ledger.position.first)) {
      const batch = new Batch(bundle);
      for (const item of batch.items((hash) => ledger.hasEntry(hash))) {
        const key = keyOf(item);
        if (!this.#held.get(key)?.some((held) => supersedesEntry(held, item))) continue;
        const known = latest.get(key) ?? [];
        if (
          known.some(
            (other) => equals(other.item.hash, item.hash) || supersedesEntry(other.item, item),
          )
        )
          continue;
        latest.set(key, [
          ...known.filter((other) => !supersedesEntry(item, other.item)),
          { item, batch },
        ]);
      }
      await breathe();
    }
    for (const [batch, some] of Map.groupBy([...latest.values()].flat(), (each) => each.batch))
      await this.#keep(
        batch,
        some.map(({ item }) => item),
      );
  }

  async #keepBlocks(): Promise<void> {
    const { breathe, ledger, machine } = this.#parts;
    const damaged = new Set([...this.#log.kept.damaged, ...this.#blocks.failedObjects]);
    for (const part of ["blocks", "lost"] as const) {
      for (const [object, all] of await ledger.objects(part, breathe)) {
        const live = all.filter(({ hash }) => this.#needsAll || this.#needed.has(hash));
        const blocks = live.filter(({ hash }) => !this.#draft.blocks.has(hash));
        if (blocks.length === 0) continue;
        const isDamaged = part === "lost" || damaged.has(object);
        const roomBytes = machine.isMetered
          ? 0
          : this.#log.kept.repackBytes - this.#draft.sealedBytes;
        const isMoved = (isDamaged || isSparse(live)) && sizeOfAll(blocks) <= roomBytes;
        const left = isMoved ? await this.#move(blocks) : blocks;
        if (left.length > 0)
          await this.#draft.add({ kind: isMoved || isDamaged ? "lost" : "pack", blocks: left });
        await breathe();
      }
    }
  }

  /** Puts blocks of one object into a new pack. Resolves with those that neither the folder nor the keeper has. */
  async #move(blocks: readonly BlockRef[]): Promise<BlockRef[]> {
    const ordered = blocks.toSorted((a, b) => a.offset - b.offset);
    const local = await this.#blocks.readLocal(ordered.map(({ hash }) => hash));
    const others = ordered.filter((_, at) => local[at] === undefined);
    const fetched = (others.length === 0 ? [] : await this.#blocks.read(others)).values();
    const lost: BlockRef[] = [];
    for (const [at, block] of ordered.entries()) {
      const bytes = local[at] ?? fetched.next().value;
      if (bytes === undefined) lost.push(block);
      else await this.#draft.addBlock(block.hash, bytes);
    }
    return lost;
  }
}
