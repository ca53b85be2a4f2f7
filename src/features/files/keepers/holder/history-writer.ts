/**
 * Makes the history of a checkpoint. The versions that have left the log since the last one become new sections. Their blocks stay in
 * their packs, so history uploads no content.
 */
import { publicKeyOf } from "../../../../core/ids.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { versionOf } from "../../folders/store/versions.ts";
import { type History, noHistory, type Section } from "../format/history.ts";
import { type BlockRef, blockRefBytes, type LogRecord } from "../format/records.ts";
import { type BlockReader, sizeOfAll } from "./block-reader.ts";
import { Draft } from "./draft.ts";
import { type Parts, periodOf, rootKeyOf, withinPeriod, writersOf } from "./parts.ts";
import type { Past } from "./past.ts";
import type { LeftEntry } from "./path-rows.ts";
import type { RemoteLog } from "./remote-log.ts";
import { costsOf, cutOf, type Generation, type LiveBytes } from "./retention.ts";

/** Versions that are about to become a section. */
class Leavers implements Generation {
  readonly entries: LeftEntry[] = [];
  readonly refs = new Map<string, BlockRef>();
  readonly packs = new Map<string, number>();
  leftAtMs = 0;
  logBytes = 0;
  blockBytes = 0;

  add(entry: LeftEntry, refs: readonly BlockRef[]): void {
    this.entries.push(entry);
    this.leftAtMs = Math.max(this.leftAtMs, entry.leftAtMs);
    this.logBytes += entry.encoded.length;
    for (const ref of refs.filter(({ hash }) => !this.refs.has(hash))) {
      this.refs.set(ref.hash, ref);
      this.packs.set(ref.object, ref.objectBytes);
      this.logBytes += blockRefBytes;
      this.blockBytes += ref.length;
    }
  }

  get records(): LogRecord[] {
    const packs = Map.groupBy(this.refs.values(), ({ object }) => object).values();
    return [
      ...packs.map((blocks) => ({ kind: "pack", blocks }) as const),
      ...this.entries.map((entry) => ({ kind: "past", entry }) as const),
    ];
  }
}

/** A section is kept or dropped whole, so it covers only this share of the period, and of the copy's size. */
const sectionShare = 1 / 16;

export const generationOf = ({ leftAtMs, packs, sealed, segments }: Section): Generation => ({
  leftAtMs,
  packs,
  logBytes: segments.values().reduce((sum, bytes) => sum + bytes, sealed.length),
});

export type HistoryPlan = {
  /** The latest entries of the log that the checkpoint leaves out. */
  readonly dropped: readonly LeftEntry[];
  readonly liveBytes: LiveBytes;
  /** The room that live data needs. */
  readonly wantedBytes: number;
  /** False if the keeper has no room even for the records of new sections. */
  readonly addsSections: boolean;
};

export class HistoryWriter {
  readonly #parts: Parts;
  readonly #log: RemoteLog;
  readonly #blocks: BlockReader;
  readonly #past: Past;
  /** Of the blocks that it has moved out of damaged packs. */
  movedBytes = 0;

  constructor(parts: Parts, log: RemoteLog, blocks: BlockReader, past: Past) {
    this.#parts = parts;
    this.#log = log;
    this.#blocks = blocks;
    this.#past = past;
  }

  async write({ addsSections, dropped, liveBytes, wantedBytes }: HistoryPlan): Promise<History> {
    const { ledger } = this.#parts;
    const isKept = withinPeriod(this.#parts);
    const before = ledger.history ?? noHistory;
    const old = before.sections.filter(isKept);
    const fresh = await this.#group([...ledger.paths.past(), dropped].flat().filter(isKept));
    const generations = [...old.map(generationOf), ...fresh];
    const costs = costsOf(generations, liveBytes);
    const { count, bytes } = cutOf(costs, wantedBytes);
    const lastCut = (addsSections ? undefined : fresh.at(-1)) ?? generations[count - 1];
    const sections: Section[] = [];
    for (const section of old.slice(count)) sections.push(await this.#repaired(section));
    for (const leavers of addsSections ? fresh.slice(Math.max(0, count - old.length)) : [])
      sections.push(await this.#seal(leavers.leftAtMs, this.#witnesses, leavers.records));
    const objects = sections.flatMap(({ packs, segments }) => [
      ...packs.keys(),
      ...segments.keys(),
    ]);
    const damaged = new Set([...this.#log.damaged, ...before.damaged]);
    return {
      writers: writersOf(this.#parts),
      cut: lastCut ? { atMs: Math.max(lastCut.leftAtMs, before.cut.atMs), bytes } : before.cut,
      damaged: [...new Set(objects)].filter((id) => damaged.has(id)),
      sections,
    };
  }

  /** The writers that could open the log which is being replaced. That of 0.8.0 does not list them. */
  get #witnesses(): PeerId[] {
    const { identity, ledger } = this.#parts;
    const known = ledger.history?.writers ?? (this.#log.isResealed ? writersOf(this.#parts) : []);
    return [...new Set([identity.peer, ...known])];
  }

  async #group(entries: readonly LeftEntry[]): Promise<Leavers[]> {
    const { breathe, sizes } = this.#parts;
    const bytesMax = Math.max(sizes.packBytes, sectionShare * this.#log.kept.usedBytes);
    const groups: Leavers[] = [];
    for (const entry of entries) {
      const refs = await this.#refsOf(entry);
      await breathe();
      if (refs === undefined) continue;
      const last = groups.at(-1);
      const spanMs = entry.leftAtMs - (last?.entries[0]!.leftAtMs ?? -Infinity);
      // Versions of one large file share most blocks, which each section would list again.
      const isRelated = refs.some(({ hash }) => last?.refs.has(hash));
      const isFull = !isRelated && (last?.blockBytes ?? 0) >= bytesMax;
      if (isFull || spanMs > sectionShare * periodOf(this.#parts)) groups.push(new Leavers());
      groups.at(-1)!.add(entry, refs);
    }
    return groups;
  }

  /** Resolves with undefined for a version that has lost a block. */
  async #refsOf(entry: LeftEntry): Promise<BlockRef[] | undefined> {
    const { breathe, ledger } = this.#parts;
    const { content } = versionOf(entry);
    if (content.kind !== "file" || content.size === 0) return [];
    const { blocks, isWhole } = await this.#blocks.blocksOf(content);
    if (!blocks.every(({ hash }) => ledger.hasBlock(hash))) return undefined;
    if (isWhole) return blocks.map(({ hash }) => ledger.find(hash)!);
    // Its list of blocks may be unreadable only for now, and any block may be one of its own.
    return [...(await ledger.objects("blocks", breathe)).values()].flat();
  }

  async #repaired(section: Section): Promise<Section> {
    const { damaged } = this.#log;
    const isNew = (id: string): boolean => damaged.has(id) && !this.#parts.ledger.listsAsLost(id);
    const records = section.packs.keys().some(isNew) && (await this.#past.recordsOf(section));
    if (!records || !records.every((record) => record !== undefined)) return section;
    return this.#seal(section.leftAtMs, [...section.writers, this.#parts.identity.peer], records);
  }

  async #seal(
    leftAtMs: number,
    witnesses: readonly PeerId[],
    records: readonly LogRecord[],
  ): Promise<Section> {
    const { breathe, envelopes } = this.#parts;
    const { damaged } = this.#log;
    const draft = new Draft(this.#parts, true);
    for (const record of records) {
      const isDamaged = record.kind === "pack" && damaged.has(record.blocks[0]!.object);
      if (!isDamaged || !(await this.#move(record.blocks, draft))) await draft.add(record);
      await breathe();
    }
    const plain = await draft.finish();
    const writers = writersOf(this.#parts).filter((peer) => witnesses.includes(peer));
    const sealed = await envelopes.seal(
      [rootKeyOf(this.#parts), ...writers.map(publicKeyOf)],
      plain,
    );
    return { leftAtMs, writers, packs: draft.packs, segments: draft.segments, sealed };
  }

  /** Resolves with false unless all of these blocks can be had, since their pack stays otherwise. */
  async #move(refs: readonly BlockRef[], draft: Draft): Promise<boolean> {
    if (this.movedBytes + sizeOfAll(refs) > this.#log.repackBytes) return false;
    const blocks = await this.#blocks.readAnywhere(refs);
    if (!blocks.every((bytes) => bytes !== undefined)) return false;
    for (const [at, bytes] of blocks.entries()) await draft.addBlock(refs[at]!.hash, bytes);
    this.movedBytes += sizeOfAll(refs);
    return true;
  }
}
