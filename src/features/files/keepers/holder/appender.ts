/**
 * Appends the live entries that the log lacks.
 *
 *  1. An entry enters the log with or after its blocks. One whose blocks are unavailable or do not fit is held back alone.
 *  2. The last commit of a round has the backlog as it was at one moment, so a key that keeps changing is sent too.
 *  3. That commit carries the version vector of the same moment, unless anything is held back.
 *  4. A deletion enters the log with or after the files that it may have moved to (moves.ts).
 */
import { authorBytes, peerIdOf } from "../../../../core/ids.ts";
import { invariant } from "../../../../core/invariant.ts";
import { because, type Reason } from "../../../../durability/reasons.ts";
import type { SealedVector } from "../../../../private-namespaces/scope-deletions.ts";
import type { RawBatchRecord } from "../../../../state/change-feed.ts";
import { revisionOf } from "../../../../state/storage/live-entries.ts";
import type { Block } from "../../folders/model/content.ts";
import { noHistory } from "../format/history.ts";
import { blockRefBytes } from "../format/records.ts";
import { keeperLimits } from "../limits.ts";
import type { Backlog, Due, Unsent } from "./backlog.ts";
import type { BlockReader, FileBlocks } from "./block-reader.ts";
import { Draft } from "./draft.ts";
import { Batch, type Item } from "./items.ts";
import { mayBeFound, sourceOf } from "./moves.ts";
import { checkClocks, collectedOf, mayAppend, Outdated, type Parts, writersOf } from "./parts.ts";
import type { Past } from "./past.ts";
import type { RemoteLog } from "./remote-log.ts";

/** What an entry or a block takes besides its own bytes, in the log and in the reserve for the next checkpoint, each with its spare. */
const overheadBytes = 5 * blockRefBytes;

/** One commit's work. */
type Step = {
  readonly draft: Draft;
  readonly endMs: number;
  readonly isUrgent: boolean;
  roomBytes: number;
};
type Planned = FileBlocks & { readonly item: Item };
type Refusal = Reason & Pick<Unsent, "wantedBytes">;
/** The items of a batch whose blocks the keeper has. */
type Offered = { readonly batch: Batch; readonly number: number; readonly whole: readonly Item[] };

export class Appender {
  readonly #parts: Parts;
  readonly #log: RemoteLog;
  readonly #blocks: BlockReader;
  readonly #backlog: Backlog;
  readonly #past: Past;

  constructor(parts: Parts, log: RemoteLog, blocks: BlockReader, backlog: Backlog, past: Past) {
    this.#past = past;
    this.#parts = parts;
    this.#log = log;
    this.#blocks = blocks;
    this.#backlog = backlog;
  }

  /** True if the log may still have a value whose deletion was collected here before it was sent. Only a checkpoint removes it. */
  get hasMissedDeletion(): boolean {
    const { collected, cursor, number } = this.#parts.ledger.position;
    const now = collectedOf(this.#parts);
    return number > 0 && now !== collected && BigInt(now) >= revisionOf(cursor + 1, 0);
  }

  /** `isUrgent` leaves nothing to the entries' authors. */
  async run(isUrgent: boolean): Promise<void> {
    const { ledger, sizes, sync } = this.#parts;
    const backlog = this.#backlog;
    for (let isLast = false; !isLast;) {
      for (let slice; (slice = backlog.nextSlice()).length > 0;) await backlog.add(slice);
      // Nothing is awaited from the end of the feed until the bundles and the vector are taken.
      checkClocks(this.#parts);
      // A damaged log cannot be replaced yet, and so may keep what a vector would deny.
      const isWhole = ledger.position.damage === "none";
      if (mayAppend(this.#parts) && this.hasMissedDeletion && isWhole) throw new Outdated();
      const due = backlog.due();
      const records = new Map<Due, RawBatchRecord | undefined>();
      let bytes = 0;
      for (const each of due) {
        if (bytes >= sizes.commitBundleBytes) break;
        const [record] = sync.copy.state.batchRecordsAfter(each.number - 1, 1);
        records.set(each, record?.batchNumber === each.number ? record : undefined);
        bytes += records.get(each)?.bundle.length ?? 0;
      }
      const vector =
        isWhole && records.size === backlog.size ? sync.deletions.sealedVector() : undefined;
      await sync.copy.state.author.flushSigned();
      isLast = await this.#commit(records, {
        areAllDue: records.size === due.length,
        isUrgent,
        vector,
      });
      if (isLast && backlog.releaseMoves()) isLast = false;
      if (backlog.cursor !== ledger.position.cursor) ledger.update({ cursor: backlog.cursor });
    }
  }

  /** Resolves with true if nothing is due any more. */
  async #commit(
    records: ReadonlyMap<Due, RawBatchRecord | undefined>,
    {
      areAllDue,
      isUrgent,
      vector,
    }: { areAllDue: boolean; isUrgent: boolean; vector: SealedVector | undefined },
  ): Promise<boolean> {
    const { breathe, clock, ledger, policy } = this.#parts;
    const draft = new Draft(this.#parts, false);
    const endMs = clock.monotonicMs() + keeperLimits.commitMs;
    const step = { draft, endMs, isUrgent, roomBytes: this.#log.kept.freeBytes };
    const offered: Offered[] = [];
    const left = new Map<number, Unsent[]>();
    for (const [due, record] of records) {
      if (this.#isOver(step)) break;
      const batch = record && new Batch(record.bundle);
      const { whole, unsent } = await this.#offer(
        step,
        due,
        batch ? await this.#backlog.unsentOf(batch) : [],
      );
      if (whole.length > 0) offered.push({ batch: batch!, number: due.number, whole });
      left.set(due.number, unsent);
      await breathe();
    }
    await draft.endPack();
    const bundles = this.#withoutHalfMoves(offered, left);
    for (const bundle of bundles) await draft.add({ kind: "bundle", bundle });
    const unsent = [...left.values()].flat();
    const isLast = areAllDue && left.size === records.size && unsent.every(({ why }) => why);
    const sent =
      unsent.length === 0 && vector
        ? { ...vector, spans: ledger.newerSpans(vector.spans) }
        : undefined;
    const isNews =
      ledger.position.end !== "vector" && (sent !== undefined || ledger.position.end === "none");
    // A log without a single entry must not fill a new copy, unless the namespace is empty.
    const mayEnd = unsent.length === 0 || ledger.position.number > 0 || bundles.length > 0;
    if (isLast && mayEnd && mayAppend(this.#parts) && (isNews || !draft.isEmpty))
      await draft.add({ kind: "end", vector: sent });
    if (ledger.position.number === 0 && !draft.isEmpty && policy().inForce.has("folder"))
      draft.addHistory({ ...noHistory, writers: writersOf(this.#parts) });
    while (!draft.isEmpty && !(await this.#log.append(draft)));
    for (const [number, rest] of left) this.#backlog.set(number, rest);
    return isLast;
  }

  /** Returns the bundles of a commit, and adds the deletions that must wait to `left`. */
  #withoutHalfMoves(offered: readonly Offered[], left: Map<number, Unsent[]>): Uint8Array[] {
    const hasDeletions = offered.some(({ whole }) => whole.some(sourceOf));
    const destinations = hasDeletions ? this.#backlog.destinations(left) : undefined;
    return offered.flatMap(({ batch, number, whole }) => {
      const passing = whole.filter((item) => {
        const source = sourceOf(item);
        const held = source && destinations!.obstacleOf(source);
        if (held === undefined) return true;
        left
          .get(number)!
          .push({ item, why: held.why ?? because("moveWaits"), waitsFor: held.path });
        return false;
      });
      return passing.length > 0 ? [batch.only(passing)] : [];
    });
  }

  #isOver({ draft, endMs }: Step): boolean {
    const { clock, sizes } = this.#parts;
    const isLate = draft.sealedBytes > 0 && clock.monotonicMs() > endMs;
    return isLate || draft.sealedBytes >= sizes.commitBlockBytes;
  }

  #has({ draft }: Step, { hash }: Block): boolean {
    return draft.blocks.has(hash) || this.#parts.ledger.hasBlock(hash);
  }

  /** Uploads the blocks of a batch's items, the smallest first. */
  async #offer(
    step: Step,
    due: Due,
    items: readonly Item[],
  ): Promise<{ whole: Item[]; unsent: Unsent[] }> {
    const { ledger, sizes } = this.#parts;
    const sizeOf = ({ file }: Item): number =>
      file && !ledger.hasBlock(file.hash) ? file.size : 0;
    const unsent: Unsent[] = [];
    const planned: Planned[] = [];
    const wanted = new Map<string, Block>();
    for (const item of items.toSorted((a, b) => sizeOf(a) - sizeOf(b))) {
      const isDue = due.takesLarge || sizeOf(item) <= sizes.smallFileBytes;
      const isAuthors = !step.isUrgent && this.#isLeftToAuthor(item, due);
      const plan: Planned | Refusal | undefined = isAuthors
        ? because("authorFirst")
        : isDue
          ? await this.#plan(step, item, wanted)
          : undefined;
      if (plan === undefined) unsent.push({ item });
      else if ("item" in plan) planned.push(plan);
      else
        unsent.push({
          item,
          why: { code: plan.code, reason: plan.reason },
          wantedBytes: plan.wantedBytes,
        });
    }
    const absent = await this.#upload(step, [...wanted.values()]);
    const whole: Item[] = [];
    for (const { item, blocks } of planned) {
      const { true: done = [], false: missing = [] } = Object.groupBy(
        blocks,
        (block) => `${this.#has(step, block)}`,
      );
      const why = missing.some(({ hash }) => absent.has(hash)) ? this.#noContent(item) : undefined;
      if (missing.length === 0) whole.push(item);
      else unsent.push({ item, why, doneBytes: done.reduce((sum, { length }) => sum + length, 0) });
    }
    invariant(
      whole.length + unsent.length === items.length,
      "each entry is sealed or stays in the backlog",
    );
    return { whole, unsent };
  }

  /** A connected author gets time to append its entries itself, and more while it does, so that their blocks are uploaded once. */
  #isLeftToAuthor({ writer }: Item, { foundMs }: Due): boolean {
    const { clock, identity, ledger, node } = this.#parts;
    const author = peerIdOf(writer.subarray(0, authorBytes));
    if (author === identity.peer || !node.members.isConnected(author)) return false;
    const { latest } = ledger.position;
    const idleMs = latest?.signer === author ? Math.abs(clock.wallMs() - latest.at) : Infinity;
    return Math.min(idleMs, clock.monotonicMs() - foundMs) < keeperLimits.authorFirstMs;
  }

  #noContent({ hash }: Item): Reason {
    return because(this.#parts.ledger.hasEntry(hash) ? "sealedDamaged" : "noContent");
  }

  /** Adds the item's missing blocks to `wanted`, or resolves with why it is held back. */
  async #plan(step: Step, item: Item, wanted: Map<string, Block>): Promise<Planned | Refusal> {
    if (!mayAppend(this.#parts)) return because("readOnly");
    if (mayBeFound(this.#parts, item)) return because("moveWaits");
    const found = item.file
      ? await this.#blocks.blocksOf(item.file)
      : { blocks: [], isWhole: true };
    if (!found.isWhole) return this.#noContent(item);
    const byHash = new Map(found.blocks.map((block) => [block.hash, block]));
    await this.#reuse(step, [...byHash.values()]);
    const missing = [...byHash.values()].filter(
      (block) => !this.#has(step, block) && !wanted.has(block.hash),
    );
    if (missing.length > 0 && this.#parts.machine.isMetered) return because("meteredUpload");
    const bytes = missing.reduce(
      (sum, { length }) => sum + length + overheadBytes,
      4 * item.entryBytes + overheadBytes,
    );
    const isRename = item.version !== undefined && missing.length === 0;
    if (bytes > step.roomBytes && !item.isRemoval && !isRename)
      return { ...because("keeperFull"), wantedBytes: bytes };
    step.roomBytes -= bytes;
    for (const block of missing) wanted.set(block.hash, block);
    return { ...found, item };
  }

  /** Lists the blocks that the history has, so that a restore needs no room, and cannot push out the versions that it still waits for. */
  async #reuse(step: Step, blocks: readonly Block[]): Promise<void> {
    const refs = blocks.flatMap((block) => {
      const ref = this.#past.find(block.hash);
      return ref !== undefined && !this.#has(step, block) ? ref : [];
    });
    for (const [object, some] of Map.groupBy(refs, (ref) => ref.object)) {
      const isDamaged = this.#log.damaged.has(object) || this.#parts.ledger.listsAsLost(object);
      if (!isDamaged) await step.draft.add({ kind: "pack", blocks: some });
    }
  }

  /** Adds blocks to the draft until the step is over. Resolves with those that the folder lacks. */
  async #upload(step: Step, blocks: readonly Block[]): Promise<Set<string>> {
    const { breathe, sizes } = this.#parts;
    const absent = new Set<string>();
    for (let at = 0; at < blocks.length && !this.#isOver(step);) {
      const hashes: string[] = [];
      for (
        let bytes = 0;
        at < blocks.length && bytes < sizes.readBytes;
        bytes += blocks[at++]!.length
      )
        hashes.push(blocks[at]!.hash);
      for (const [index, bytes] of (await this.#blocks.readLocal(hashes)).entries()) {
        if (bytes === undefined) absent.add(hashes[index]!);
        else await step.draft.addBlock(hashes[index]!, bytes);
        await breathe();
      }
    }
    return absent;
  }
}
