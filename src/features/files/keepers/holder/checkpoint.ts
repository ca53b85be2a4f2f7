/**
 * Replaces the log by one commit, so that the keeper can delete the rest.
 *
 *  1. An entry of the log stays if it is live here, or if what replaces it is held back.
 *  2. A damaged pack is rewritten, as far as there is room. Only a checkpoint for garbage drops or rewrites an intact one.
 *  3. A block that can be neither read nor replaced stays listed as lost, which tells a writer that has it to send it again.
 *  4. The versions of files that leave the log go into its history.
 */
import { equals } from "uint8arrays/equals";
import { bytesKey } from "../../../../core/codec.ts";
import { invariant } from "../../../../core/invariant.ts";
import { because } from "../../../../durability/reasons.ts";
import { supersedesEntry } from "../../../../state/merge.ts";
import { decodeEntry, mergeClasses } from "../../../../state/format/entry.ts";
import { liveVersions } from "../../folders/store/versions.ts";
import type { BlockRef } from "../format/records.ts";
import { type BlockReader, sizeOfAll } from "./block-reader.ts";
import { Draft } from "./draft.ts";
import { isSparse, packBytesOf } from "./garbage.ts";
import { HistoryWriter } from "./history-writer.ts";
import { Batch, type Item } from "./items.ts";
import { destinationOf, Destinations, mayBeFound, sourceOf } from "./moves.ts";
import { leavingTimeOf, checkClocks, mayAppend, Outdated, type Parts } from "./parts.ts";
import type { Past } from "./past.ts";
import { hasContent, type LeftEntry } from "./path-rows.ts";
import type { RemoteLog } from "./remote-log.ts";

export type Purpose = {
  /** Set if it is to free space: the room that live data waits for, or 0. */
  readonly wantedBytes: number | undefined;
  /** See `HistoryPlan`. */
  readonly addsSections: boolean;
};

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
  /** The hashes of the paths' entries that stay. */
  readonly #staying = new Set<string>();
  readonly #history: HistoryWriter;
  readonly #purpose: Purpose;

  constructor(parts: Parts, log: RemoteLog, blocks: BlockReader, past: Past, purpose: Purpose) {
    this.#history = new HistoryWriter(parts, log, blocks, past);
    this.#purpose = purpose;
    this.#parts = parts;
    this.#log = log;
    this.#blocks = blocks;
    this.#draft = new Draft(parts, true);
  }

  async write(): Promise<void> {
    const { ledger } = this.#parts;
    invariant(
      mayAppend(this.#parts) &&
        ledger.position.number === this.#log.kept.last &&
        ledger.position.damage !== "unread",
      "only a complete copy that has read the whole log replaces it",
    );
    const isComplete = await this.#keepLive();
    const { damage } = ledger.position;
    if (this.#held.size > 0) await this.#keepPredecessors();
    // A predecessor may be in the part that has turned out to be damaged, so the round starts over as a repair.
    if (ledger.position.damage !== damage) throw new Outdated();
    if (!isComplete && ledger.position.end !== "none")
      await this.#draft.add({ kind: "end", vector: undefined });
    const pinned = await this.#keepHistory();
    for (;;) {
      await this.#keepBlocks(pinned);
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
    const { breathe, ledger, sync } = this.#parts;
    const held: Item[] = [];
    const deletions = new Map<Batch, Item[]>();
    for (const slice of sync.copy.state.batchSlices(64 * 1024)) {
      checkClocks(this.#parts);
      await sync.copy.state.author.flushSigned();
      for (const { bundle } of slice) {
        const batch = new Batch(bundle);
        const { unsent, other = [] } = Object.groupBy(batch.items(), (item) =>
          sourceOf(item) && !ledger.hasEntry(item.hash) ? "unsent" : "other",
        );
        if (unsent !== undefined) deletions.set(batch, unsent);
        for (const item of await this.#keep(batch, other)) held.push(item);
        await breathe();
      }
    }
    // The loop has ended in the turn in which it found no more.
    const vector = sync.deletions.sealedVector();
    const why = this.#purpose.wantedBytes ? because("keeperFull") : undefined;
    const destinations = new Destinations(held.flatMap((item) => destinationOf(item, why) ?? []));
    for (const [batch, items] of deletions) {
      const waiting = new Set(
        items.filter(
          (item) => mayBeFound(this.#parts, item) || destinations.obstacleOf(sourceOf(item)!),
        ),
      );
      await this.#keep(
        batch,
        items.filter((item) => !waiting.has(item)),
      );
      for (const item of waiting) held.push(item);
      await breathe();
    }
    for (const item of held) this.#hold(item);
    if (held.length === 0) await this.#draft.add({ kind: "end", vector });
    return held.length === 0;
  }

  /**
   * An entry of the log stays unless the keys of its blocks were in a damaged part. Of the others, those come along that a full keeper must
   * take: removals, and paths that need no new blocks.
   */
  async #mayStay({ file, hash: entryHash, isRemoval, version }: Item): Promise<boolean> {
    const { ledger } = this.#parts;
    const { blocks = [], isWhole = true } = file ? await this.#blocks.blocksOf(file) : {};
    for (const { hash } of blocks) this.#needed.add(hash);
    if (!ledger.hasEntry(entryHash))
      return (
        isRemoval ||
        (version !== undefined && isWhole && blocks.every(({ hash }) => ledger.hasBlock(hash)))
      );
    if (!blocks.every(({ hash }) => ledger.find(hash))) return false;
    this.#needsAll ||= !isWhole;
    return true;
  }

  /** Resolves with the items that cannot stay. */
  async #keep(batch: Batch, items: readonly Item[]): Promise<Item[]> {
    const [kept, left]: [Item[], Item[]] = [[], []];
    for (const item of items) ((await this.#mayStay(item)) ? kept : left).push(item);
    for (const { hash, version } of kept) if (version) this.#staying.add(bytesKey(hash));
    if (kept.length > 0) await this.#draft.add({ kind: "bundle", bundle: batch.only(kept) });
    return left;
  }

  #hold(item: Item): void {
    // An item of a log replaces nothing, and one key can have very many.
    if (item.entry.class === mergeClasses.appendOnly && item.entry.epoch === undefined) return;
    this.#held.getOrInsert(keyOf(item), []).push(item);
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

  /** Resolves with the packs that the history needs. */
  async #keepHistory(): Promise<Set<string>> {
    const { breathe, ledger, policy } = this.#parts;
    if (!policy().inForce.has("folder")) return new Set();
    const objects = await ledger.objects("blocks", breathe);
    const { addsSections, wantedBytes = 0 } = this.#purpose;
    const history = await this.#history.write({
      addsSections,
      wantedBytes,
      dropped: await this.#dropped(),
      liveBytes: (object) => packBytesOf(this.#neededOf(objects.get(object) ?? [])),
    });
    this.#draft.addHistory(history);
    return new Set(history.sections.flatMap(({ packs }) => [...packs.keys()]));
  }

  /** The versions whose successors enter the log only with this checkpoint, or never. */
  async #dropped(): Promise<LeftEntry[]> {
    const { breathe, ledger, sync } = this.#parts;
    const leftAtMs = leavingTimeOf(this.#parts);
    const dropped: LeftEntry[] = [];
    for (const slice of ledger.paths.latest()) {
      for (const each of slice) {
        if (this.#staying.has(bytesKey(each.hash)) || !hasContent(each)) continue;
        const [successor] = liveVersions(sync.copy.state, decodeEntry(each.encoded).key);
        dropped.push({ ...each, leftAtMs, untilMs: successor?.atMs ?? leftAtMs });
      }
      await breathe();
    }
    return dropped;
  }

  #neededOf(blocks: readonly BlockRef[]): BlockRef[] {
    return blocks.filter(({ hash }) => this.#needsAll || this.#needed.has(hash));
  }

  async #keepBlocks(pinned: ReadonlySet<string>): Promise<void> {
    const { breathe, ledger } = this.#parts;
    const { damaged } = this.#log;
    const frees = this.#purpose.wantedBytes !== undefined;
    for (const part of ["blocks", "lost"] as const) {
      for (const [object, all] of await ledger.objects(part, breathe)) {
        const isDamaged = part === "lost" || damaged.has(object);
        if (!frees && !isDamaged) this.#draft.packs.set(object, all[0]!.objectBytes);
        const live = this.#neededOf(all);
        const blocks = live.filter(({ hash }) => !this.#draft.blocks.has(hash));
        if (blocks.length === 0) continue;
        const roomBytes =
          this.#log.repackBytes - this.#history.movedBytes - this.#draft.sealedBytes;
        const isWasteful = frees && !pinned.has(object) && isSparse(live);
        const isMoved = (isDamaged || isWasteful) && sizeOfAll(blocks) <= roomBytes;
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
    const lost: BlockRef[] = [];
    for (const [at, bytes] of (await this.#blocks.readAnywhere(ordered)).entries()) {
      if (bytes === undefined) lost.push(ordered[at]!);
      else await this.#draft.addBlock(ordered[at]!.hash, bytes);
    }
    return lost;
  }
}
