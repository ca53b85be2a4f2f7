/**
 * Reads the earlier versions that a keeper has. Those since the checkpoint are in the ledger. The sections are fetched only when a user
 * asks, and stay in memory while a restore needs their keys.
 */
import { toCoterieError } from "../../../../core/errors.ts";
import { fromHex } from "../../../../core/hex.ts";
import { idOf } from "../format/commit.ts";
import type { PastEntry, Section } from "../format/history.ts";
import type { BlockRef, LogRecord } from "../format/records.ts";
import { keeperLimits } from "../limits.ts";
import type { BlockReader } from "./block-reader.ts";
import { type Parts, periodOf } from "./parts.ts";

type Opened = {
  readonly entries: readonly PastEntry[];
  readonly refs: ReadonlyMap<string, BlockRef>;
  readonly isDamaged: boolean;
};

export type Listing = {
  readonly entries: readonly PastEntry[];
  /** Why some may be missing. `locked`: they were replaced before this node could write. */
  readonly gap: "locked" | "damaged" | "offline" | undefined;
  /** The missing ones left the log no later than this. Unix ms. */
  readonly gapUntilMs: number;
  /** How far back the history goes. Unix ms. */
  readonly sinceMs: number;
};

const nameOf = ({ sealed }: Section): Uint8Array => fromHex(idOf(sealed));

export class Past {
  readonly #parts: Parts;
  readonly #blocks: BlockReader;
  /** Undefined unless a user has asked lately. */
  #opened: Map<Section, Opened> | undefined;
  #cancelClosing: (() => void) | undefined;

  constructor(parts: Parts, blocks: BlockReader) {
    this.#parts = parts;
    this.#blocks = blocks;
  }

  /** When the oldest version left, in Unix ms; undefined without any. */
  get oldestMs(): number | undefined {
    const { history, paths } = this.#parts.ledger;
    return (history?.sections[0] ?? paths.oldest)?.leftAtMs;
  }

  /** Without a period, what the log still has is only garbage. */
  get hasVersions(): boolean {
    return this.oldestMs !== undefined && periodOf(this.#parts) > 0;
  }

  async list(): Promise<Listing> {
    const { breathe, clock, ledger } = this.#parts;
    const [opened, { epoch }] = [(this.#opened ??= new Map<Section, Opened>()), ledger];
    const gap = await this.refresh();
    const lists = Array.from(opened, ([, { entries }]) => entries);
    for (const slice of periodOf(this.#parts) > 0 ? ledger.paths.past() : []) {
      lists.push(slice);
      await breathe();
    }
    const { cut, sections = [] } = ledger.history ?? {};
    const sinceMs = Math.max(clock.wallMs() - periodOf(this.#parts), cut?.atMs ?? 0);
    const listing = { entries: lists.flat(), sinceMs, gapUntilMs: Infinity };
    // A checkpoint has cleared the ledger meanwhile.
    if (ledger.epoch !== epoch) return { ...listing, gap: "offline" };
    if (ledger.position.damage === "unread") return { ...listing, gap: "damaged" };
    const unread = sections.findLast((each) => opened.get(each)?.isDamaged ?? true);
    return { ...listing, gap: gap ?? (unread && "damaged"), gapUntilMs: unread?.leftAtMs ?? 0 };
  }

  /** Opens the sections that a checkpoint has added since the last listing, if that was recent. */
  async refresh(): Promise<Listing["gap"]> {
    const { clock, ledger, node, place } = this.#parts;
    const opened = this.#opened;
    if (opened === undefined) return undefined;
    this.#cancelClosing?.();
    this.#cancelClosing = clock.after(keeperLimits.openHistoryMs, () => this.close());
    const sections = new Set(ledger.history?.sections);
    for (const section of opened.keys()) if (!sections.has(section)) opened.delete(section);
    let gap: Listing["gap"];
    for (const section of [...sections].filter((each) => !opened.has(each))) {
      const isReachable =
        section.segments.size === 0 ||
        (gap !== "offline" && node.members.isConnected(place.keeper));
      // A user's own history must not depend on the keeper's answer.
      const found = isReachable
        ? await this.#open(section, opened).catch((error: unknown) => this.#offline(error))
        : "offline";
      if (gap !== "offline") gap = found ?? gap;
    }
    return gap;
  }

  close(): void {
    this.#cancelClosing?.();
    this.#opened = undefined;
  }

  /** Finds a block in the sections that are open and still in the log. */
  find(hash: string): BlockRef | undefined {
    const sections = (this.#opened && this.#parts.ledger.history?.sections) ?? [];
    return sections.map((each) => this.#opened!.get(each)?.refs.get(hash)).findLast(Boolean);
  }

  /** Resolves with undefined unless this node can open the section. An item is undefined where a part is damaged. */
  async recordsOf(section: Section): Promise<(LogRecord | undefined)[] | undefined> {
    const { envelopes, identity, ledger } = this.#parts;
    const plain = section.writers.includes(identity.peer)
      ? await envelopes.open([identity.seed], section.sealed)
      : ledger.rows.get("unlocked", nameOf(section));
    return plain && Array.fromAsync(this.#blocks.recordsIn(plain));
  }

  /** Keeps what the seeds open, since the root key is at hand only during a recovery. */
  async unlock(seeds: readonly Uint8Array[]): Promise<void> {
    const { envelopes, ledger } = this.#parts;
    const { rows } = ledger;
    for (const section of ledger.history?.sections ?? []) {
      const plain = await envelopes.open(seeds, section.sealed);
      if (plain)
        rows.store.transaction((tx) => tx.put(rows.key("unlocked", nameOf(section)), plain));
    }
  }

  #offline(error: unknown): "offline" {
    this.#parts.log.info("a keeper's history was not read", {
      reason: toCoterieError(error).message,
    });
    return "offline";
  }

  async #open(section: Section, opened: Map<Section, Opened>): Promise<Listing["gap"]> {
    const records = await this.recordsOf(section);
    if (records === undefined) return "locked";
    const entries = records.flatMap((record) => (record?.kind === "past" ? record.entry : []));
    const blocks = records.flatMap((record) => (record?.kind === "pack" ? record.blocks : []));
    const refs = new Map(blocks.map((ref) => [ref.hash, ref]));
    opened.set(section, { entries, refs, isDamaged: records.includes(undefined) });
    return undefined;
  }
}
