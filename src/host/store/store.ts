/**
 * The port `Store` on disk. A transaction changes a memtable and appends one record to its journal, which is all that a flush has to
 * write. Full memtables go to SQLite in another thread. Design: docs/internals/store.md.
 *
 * A full or read-only disk aborts the transaction, and the next one tries again. After damage, a failed flush or the loss of a file the
 * store has failed: `onFailure` is called once, and from then on all reads and writes throw.
 */
import { statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CoterieError } from "../../core/errors.ts";
import { invariant } from "../../core/invariant.ts";
import { limits } from "../../core/limits.ts";
import type {
  Log,
  RangeOptions,
  Row,
  Store,
  StoreWriter,
  TransactionOptions,
} from "../../core/ports.ts";
import { freeBytesOn, unlessFailing } from "../files.ts";
import { hostLimits } from "../limits.ts";
import { systemClock } from "../system.ts";
import { CheckpointThread } from "./checkpoint-thread.ts";
import { Database, databaseFile, type DatabaseSpace } from "./database.ts";
import { GroupFlush } from "./group-flush.ts";
import { Journal, JournalDamage, removeJournals } from "./journal.ts";
import { Layers } from "./layers.ts";
import { takeBuffer } from "./memtable-buffers.ts";
import { joinMemtables, Memtable } from "./memtable.ts";
import { writeStopRecord } from "./clean-stop.ts";
import { checkDiskWritable, damageError, failedError, storeError } from "./store-errors.ts";
import {
  type CheckedStore,
  inconsistencyMark,
  prepareStore,
  sizeOf,
  storeBytes,
} from "./store-folder.ts";
import { VacuumScheduler } from "./vacuum-scheduler.ts";
import { VerifiedRows } from "./verified-rows.ts";
import { Verifier } from "./verifier.ts";
import { claimOn } from "../data-dir/claim.ts";
import { HeldStore } from "./held-store.ts";

/**
 * Writers are slowed down once enough memtables wait for the next checkpoint: one for each so many bytes of the database. Random keys
 * touch most of its pages, so a large one needs large checkpoints.
 */
const databaseBytesPerMemtable = 16 * 1024 * 1024;
const waitingMemtablesMax = 6;
/** For the same reason, a checkpoint of a large database waits for so many memtables, but only briefly. */
const gatheredMemtablesMax = 3;
const gatheringMs = 10_000;
/** With so many, a transaction writes them itself: memory stays bounded under writers that never wait, such as a repair. */
const memtablesMax = 16;
/** A vacuum holds the write lock, for which no transaction may wait. With so many memtables, it fails instead. */
const memtablesInVacuumMax = 32;
/** Stepping over so many tombstones takes about as long as the checkpoint that ends them. */
const skippedTombstonesMax = 100_000;
/** Free space is checked again after this time, or after a transaction of this size. */
const diskCheckMs = 20;
const diskCheckBytes = 64 * 1024;
/** A confirmation rests on a check of the files that is at most this old. */
const fileCheckValidMs = 5;
/** A checkpoint may rewrite most pages. In a larger database that would hold up a start or stop, so the journals stay instead. */
const quickDatabaseBytesMax = 32 * 1024 * 1024;
/** Soon at first: a checkpoint that a full disk interrupted holds space until it is finished. */
const checkpointRetryMs = { first: 500, max: 15_000 };
const verifierPollMs = 60_000;

export type StoreOptions = {
  /** Called when the store cannot be used until it is opened again. */
  readonly onFailure?: ((error: CoterieError) => void) | undefined;
  readonly log?: Log | undefined;
  /** The size at which a memtable is full. */
  readonly memtableBytes?: number;
  readonly vacuumDelayMs?: number;
  readonly verifierPollMs?: number;
  /** What `checkStore` has just found, by folder. Opening a store takes its result out. */
  readonly checked?: Map<string, CheckedStore>;
};

/** Opens or creates the store in a folder. Throws `STORE_DAMAGED`, `STORE_FAILED`, `STORE_FULL`, `STORE_READ_ONLY` or `STORE_VERSION`. */
export function openStore(folder: string, options: StoreOptions = {}): Store & AsyncDisposable {
  try {
    return new DiskStore(folder, options);
  } catch (error) {
    throw storeError(error, "cannot open the store");
  }
}

class DiskStore implements Store {
  readonly #folder: string;
  readonly #file: string;
  readonly #memtableBytes: number;
  readonly #onFailure: StoreOptions["onFailure"];
  readonly #log: Log | undefined;
  readonly #database: Database;
  readonly #held: HeldStore;
  readonly #layers: Layers;
  readonly #thread: CheckpointThread;
  readonly #vacuums: VacuumScheduler;
  readonly #verifier: Verifier;
  /** By generation, the oldest first. Those of an earlier process are not open. */
  readonly #journals = new Map<number, Journal>();
  readonly #flushes = new GroupFlush(() => this.#flushAndCheck());
  readonly #writer: StoreWriter = {
    get: (key) => this.get(key),
    range: (options) => this.range(options),
    put: (key, value) => this.#layers.put(key, value),
    remove: (key) => this.#layers.remove(key),
    reportInconsistency: (problem) => this.reportInconsistency(problem),
  };
  /** The checkpoint or vacuum in progress. Never rejects. */
  #checkpoint: Promise<void> | undefined;
  /** The generation of the active memtable from which on writers wait for it. */
  #congestedAt = 0;
  #retryMs = 0;
  #cancelGathering: (() => void) | undefined;
  /** While it is set, only `#shrink` uses the thread. */
  #shrinkStep: "checkpoint" | "vacuum" | undefined;
  #inTransaction = false;
  readonly #pendingRows: Row[] = [];
  #writableUntilMs = 0;
  /** Also set once the store is closed. */
  #failure: CoterieError | undefined;
  #closing: Promise<void> | undefined;
  #journalsClosed = Promise.resolve();

  constructor(folder: string, options: StoreOptions) {
    const { onFailure, log, memtableBytes = 4 * 1024 * 1024 } = options;
    const { memtables, generation, keys, verifiedAt } = prepareStore(
      folder,
      options.checked?.get(folder),
    );
    options.checked?.delete(folder);
    this.#folder = folder;
    this.#file = join(folder, databaseFile);
    this.#memtableBytes = memtableBytes;
    this.#database = new Database(this.#file);
    this.#held = new HeldStore(folder);
    this.#thread = new CheckpointThread(this.#held.database);
    const rows = new VerifiedRows(this.#database, this.#held);
    this.#layers = new Layers(rows, memtables.toReversed(), keys);
    this.#log = log;
    this.#vacuums = new VacuumScheduler({
      file: this.#file,
      delayMs: options.vacuumDelayMs ?? hostLimits.vacuumDelayMs,
      space: () => this.#space(),
      shrink: () => this.#shrink(),
      onError: (thrown) => this.#postpone(thrown, "vacuum"),
    });
    this.#verifier = new Verifier({
      file: this.#file,
      verifiedAt,
      pollMs: options.verifierPollMs ?? verifierPollMs,
      log,
      onWhole: (encoded) => this.#layers.renewKeys(encoded),
      onDamage: () => void this.#fail(damageError(`${this.#file} has failed its verification`)),
    });
    this.#addMemtable(generation + 1);
    try {
      if (this.#isSmall) this.#checkpointIfWritable();
      this.#startCheckpoint();
    } catch (error) {
      this.#vacuums.cancel();
      this.#database.close();
      this.#held.close();
      throw error;
    }
    this.#onFailure = onFailure;
    claimOn(folder)?.fileChecks.add(this.checkFiles);
    this.#verifier.start();
    this.#vacuums.schedule();
  }

  get #active(): Memtable {
    return this.#layers.memtables[0]!;
  }

  get #isSmall(): boolean {
    return sizeOf(this.#file) <= quickDatabaseBytesMax;
  }

  get #mayLackJournal(): boolean {
    return this.#failure?.code === "STORE_LOST" || this.#failure instanceof JournalDamage;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    this.#throwFailure();
    try {
      return this.#layers.get(key);
    } catch (error) {
      throw this.#coded(error, "cannot read the store");
    }
  }

  *range(options: RangeOptions): Iterable<Row> {
    this.#throwFailure();
    if (!this.#inTransaction) this.#rotateIfFull();
    try {
      yield* this.#layers.range(options);
    } catch (error) {
      throw this.#coded(error, "cannot read the store");
    }
  }

  reportInconsistency(problem: string): never {
    this.#throwFailure();
    // Without the mark, as on a full disk, the next read that meets the problem reports it again.
    unlessFailing(() => {
      this.#held.checkDatabase();
      writeFileSync(inconsistencyMark(this.#folder), "", { mode: 0o600 });
    });
    throw this.#fail(damageError(problem));
  }

  transaction<T>(work: (tx: StoreWriter) => T, options?: TransactionOptions): T {
    this.#throwFailure();
    if (this.#inTransaction) return work(this.#writer);
    this.#inTransaction = true;
    try {
      if (options?.usesHeadroom !== true) this.#checkDisk(options?.leavesBytes);
      this.#limitMemtables();
      this.#rotateIfFull();
      const { removedBytes } = this.#active;
      for (const { key, value } of this.#pendingRows) this.#writer.put(key, value);
      const result = work(this.#writer);
      this.#active.commit((changes) => this.#append(changes));
      this.#pendingRows.length = 0;
      if (this.#active.removedBytes > removedBytes) this.#vacuums.schedule();
      return result;
    } catch (error) {
      this.#layers.rollBack();
      throw this.#coded(error, "cannot write to the store");
    } finally {
      this.#inTransaction = false;
    }
  }

  putWithNext(key: Uint8Array, value: Uint8Array): void {
    this.#pendingRows.push({ key, value });
  }

  flushed(isUrgent = true): Promise<void> {
    const flushed = this.#flushes.isIdle ? this.#confirmIdle() : this.#flushes.flushed(isUrgent);
    return (isUrgent ? this.congestion()?.then(() => flushed) : undefined) ?? flushed;
  }

  /** Each flush includes a check of the files. Without a flush to wait for, they are checked here. */
  async #confirmIdle(): Promise<void> {
    if (this.#closing === undefined || this.#failure?.code === "STORE_LOST") this.checkFiles();
    await this.#flushes.flushed(true);
  }

  readonly checkFiles = (): void => {
    this.#throwFailure();
    try {
      this.#checkDatabase();
      this.#held.checkLogs();
      for (const journal of this.#journals.values()) journal.checkFile();
    } catch (error) {
      throw this.#coded(error, "cannot check the store");
    }
  };

  #checkDatabase(): void {
    this.#held.checkDatabase();
    if (this.#checkpoint === undefined)
      this.#held.checkGeneration(this.#layers.memtables.at(-1)!.generation - 1);
  }

  congestion(): Promise<void> | undefined {
    return this.#active.generation >= this.#congestedAt ? this.#checkpoint : undefined;
  }

  sizeBytes(): number {
    return storeBytes(this.#folder);
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    claimOn(this.#folder)?.fileChecks.delete(this.checkFiles);
    try {
      if (this.#failure === undefined) await this.#flushes.flushed(true);
      if (!this.#isSmall) return;
      await this.#checkpoint;
      if (this.#failure !== undefined) return;
      if (this.#active.length > 0) this.#addMemtable();
      this.#checkpointIfWritable();
    } catch (error) {
      if (!this.#mayLackJournal) throw error; // `onFailure` has reported it.
    } finally {
      if (this.#mayLackJournal) await this.#rescueMemtables();
      // A vacuum may still find damage, which a closed store does not report.
      const isHealthy = this.#failure === undefined && this.#shrinkStep !== "vacuum";
      this.#verifier.stop();
      this.#cancelGathering?.();
      this.#failure ??= new CoterieError("STORE_FAILED", "the store is closed");
      if (this.#shrinkStep === "vacuum") await this.#checkpoint; // SQLite cannot be interrupted
      await this.#thread.stop();
      this.#vacuums.cancel();
      for (const journal of this.#journals.values()) this.#closeJournal(journal);
      this.#database.close();
      this.#held.close();
      await this.#journalsClosed; // Windows cannot move or remove a folder with open files
      if (isHealthy) this.#writeStopRecord();
    }
  }

  #writeStopRecord(): void {
    try {
      writeStopRecord(this.#folder, {
        verifiedAt: this.#verifier.verifiedAt,
        keys: this.#layers.keys,
      });
    } catch (thrown) {
      const { code, message: reason } = storeError(thrown, "cannot write the store's stop record");
      this.#log?.info("the next start will verify the store", { code, reason });
    }
  }

  /** If a journal is lost or damaged, its memtable may be the last copy. It is saved if the database is still ours. */
  async #rescueMemtables(): Promise<void> {
    await this.#checkpoint;
    try {
      this.#addMemtable();
      this.#checkpointHere();
    } catch (thrown) {
      const { code, message: reason } = storeError(thrown, "cannot write to the store");
      if (code !== "STORE_LOST") this.#log?.error("recent writes were not saved", { code, reason });
    }
  }

  #limitMemtables(): void {
    const { length } = this.#layers.memtables;
    if (length < memtablesMax) return;
    if (this.#shrinkStep !== "vacuum") this.#checkpointHere();
    else if (length >= memtablesInVacuumMax) {
      const message = "too many writes are waiting for a vacuum of the store";
      throw new CoterieError("OVERLOADED", message, { hint: "try again" });
    }
  }

  spaceProblem(): CoterieError | undefined {
    try {
      if (this.#failure === undefined) this.#checkDisk();
    } catch (error) {
      // The next transaction reports any other error.
      if (error instanceof CoterieError && error.code === "STORE_FULL") return error;
    }
    return undefined;
  }

  spareBytes(): number {
    return freeBytesOn(statfsSync(this.#file)) - limits.storeHeadroomBytes;
  }

  #checkDisk(leavesBytes?: number): void {
    const nowMs = systemClock.monotonicMs();
    if (nowMs < this.#writableUntilMs) return;
    this.#held.checkDatabase();
    checkDiskWritable(this.#file, leavesBytes);
    if (leavesBytes === undefined) this.#writableUntilMs = nowMs + diskCheckMs;
  }

  #append(changes: Uint8Array): void {
    const { generation } = this.#active;
    if (!this.#journals.has(generation)) {
      this.#held.checkDatabase();
      const previousLength = this.#layers.memtables[1]?.length ?? 0;
      this.#journals.set(generation, new Journal(this.#folder, generation, previousLength));
    }
    this.#journals.get(generation)!.append(changes);
    this.#flushes.committed();
    if (changes.length > diskCheckBytes) this.#writableUntilMs = 0;
  }

  /** The files are checked while the disk works, which adds no latency, and again if it took long. */
  async #flushAndCheck(): Promise<void> {
    const beganMs = systemClock.monotonicMs();
    await Promise.all([this.#flushJournals(), Promise.resolve().then(this.checkFiles)]);
    if (systemClock.monotonicMs() - beganMs > fileCheckValidMs) this.checkFiles();
  }

  /** Not those that begin meanwhile: a journal must not count as flushed before the end of the previous one. */
  async #flushJournals(): Promise<void> {
    try {
      for (const journal of Array.from(this.#journals.values())) {
        this.#throwFailure();
        await journal.flush();
      }
    } catch (error) {
      // the system may have dropped what it could not write, and would report the next flush as successful
      throw this.#fail(failedError(error));
    }
  }

  #rotateIfFull(): void {
    const { length } = this.#active;
    const slowsReads =
      this.#layers.skipped > skippedTombstonesMax && this.#layers.memtables.length === 1;
    if (length === 0 || (length < this.#memtableBytes && !slowsReads)) return;
    this.#addMemtable();
    if (slowsReads) this.#startCheckpoint();
    else this.#gatherCheckpoint();
  }

  /** Starts a checkpoint once it is large enough for the database, or has waited long enough for that. */
  #gatherCheckpoint(): void {
    if (this.#checkpoint ?? this.#closing ?? this.#failure) return;
    const full = this.#layers.memtables.length - 1;
    const wanted = Math.min(sizeOf(this.#file) / databaseBytesPerMemtable, gatheredMemtablesMax);
    if (full === 0 || full >= Math.floor(wanted)) return this.#startCheckpoint();
    this.#cancelGathering ??= systemClock.after(gatheringMs, () => this.#startCheckpoint());
  }

  #addMemtable(generation = this.#active.generation + 1): void {
    const buffer = takeBuffer(Math.ceil(1.25 * this.#memtableBytes));
    this.#layers.memtables = [new Memtable(generation, buffer), ...this.#layers.memtables];
  }

  #startCheckpoint(): void {
    this.#cancelGathering?.();
    this.#cancelGathering = undefined;
    if (this.#checkpoint ?? this.#shrinkStep ?? this.#closing ?? this.#failure) return;
    const [, newest] = this.#layers.memtables;
    this.#database.holdSnapshot(newest === undefined);
    if (newest !== undefined) this.#checkpoint = this.#checkpointInThread(newest.generation);
  }

  /** Writes all but the active memtable. */
  async #checkpointInThread(generation: number): Promise<void> {
    try {
      const waiting = Math.ceil(sizeOf(this.#file) / databaseBytesPerMemtable);
      this.#congestedAt = this.#active.generation + Math.min(waiting, waitingMemtablesMax);
      this.#drop(generation, await this.#writeInThread(generation));
      this.#retryMs = 0;
    } catch (thrown) {
      if (this.#closing === undefined) this.#postpone(thrown);
      this.#retryMs = Math.min(2 * this.#retryMs || checkpointRetryMs.first, checkpointRetryMs.max);
    }
    this.#checkpoint = undefined;
    if (this.#retryMs > 0) systemClock.after(this.#retryMs, () => this.#startCheckpoint());
    else systemClock.after(0, () => this.#gatherCheckpoint());
  }

  async #writeInThread(generation: number): Promise<number> {
    this.checkFiles();
    const changes = joinMemtables(this.#layers.memtables.slice(1));
    const inSteps = this.#retryMs > 0 || this.spareBytes() < this.#removedBytes;
    if (inSteps) {
      await this.#flushes.flushed(true);
      this.#throwFailure();
    }
    using _ = this.#verifier.pause();
    return await this.#thread.write(generation, changes, inSteps);
  }

  get #removedBytes(): number {
    return this.#layers.memtables.reduce((sum, each) => sum + each.removedBytes, 0);
  }

  #space(): DatabaseSpace | undefined {
    if (this.#closing ?? this.#failure) return undefined;
    const space = this.#database.space();
    return { ...space, freeBytes: space.freeBytes + this.#removedBytes };
  }

  bytesNeededToShrink(): number | undefined {
    return this.#vacuums.bytesNeeded();
  }

  /** Begins with a checkpoint: removals are small, so they may never fill their memtable. */
  async #shrink(): Promise<void> {
    this.#shrinkStep = "checkpoint";
    try {
      await this.#checkpoint;
      if (this.#vacuums.due() === undefined) return;
      if (this.#active.length > 0) this.#addMemtable();
      const [, newest] = this.#layers.memtables;
      if (newest !== undefined) {
        this.#database.holdSnapshot(false);
        await (this.#checkpoint = this.#checkpointInThread(newest.generation));
        if (this.#retryMs > 0) return; // a successful retry schedules the vacuum again
      }
      const kind = this.#vacuums.due();
      if (kind !== undefined) await this.#vacuum(kind === "steps");
    } finally {
      this.#shrinkStep = this.#checkpoint = undefined;
      this.#startCheckpoint();
    }
  }

  async #vacuum(inSteps: boolean): Promise<void> {
    using _ = this.#verifier.pause();
    this.#shrinkStep = "vacuum";
    this.#database.holdSnapshot(false);
    this.#congestedAt = this.#layers.memtables.at(-1)!.generation + waitingMemtablesMax;
    const vacuum = this.#thread.vacuum(inSteps);
    this.#checkpoint = vacuum.catch(() => undefined); // the caller reports it
    await vacuum;
  }

  /** Blocks until all but the active memtable are written. */
  #checkpointHere(): void {
    using _ = this.#verifier.pause();
    this.#checkDatabase();
    this.#database.holdSnapshot(false);
    for (const memtable of this.#layers.memtables.slice(1).toReversed()) {
      const stored = this.#database.checkpoint(memtable.generation, memtable.changes());
      this.#drop(memtable.generation, stored);
    }
    this.#database.holdSnapshot(this.#checkpoint === undefined);
  }

  /** On a full or read-only disk the journals stay, so that the store still opens and closes. */
  #checkpointIfWritable(): void {
    try {
      this.#held.checkDatabase();
      if (this.#layers.memtables.length > 1) checkDiskWritable(this.#file);
      this.#checkpointHere();
    } catch (thrown) {
      this.#postpone(thrown);
      this.#throwFailure();
    }
  }

  /** The journals still have everything. If the cause lasts, writers get its error at `memtablesMax`. */
  #postpone(thrown: unknown, work: "checkpoint" | "vacuum" = "checkpoint"): void {
    const { code, message: reason } = this.#coded(thrown, "cannot write to the store");
    if (code === "STORE_LOST") return;
    this.#log?.warn(`a ${work} of the store is postponed`, { code, reason });
  }

  /** Forgets the memtables and journals up to a generation. `stored` is the one that was read back from the database. */
  #drop(written: number, stored: number): void {
    invariant(stored >= written, "a journal is dropped only after its checkpoint");
    const { memtables } = this.#layers;
    this.#layers.memtables = memtables.filter((each) => each.generation > written);
    for (const each of memtables) if (each.generation <= written) each.release();
    this.#layers.skipped = 0;
    this.#vacuums.schedule();
    try {
      this.#held.releaseJournals(written);
      this.#held.checkDatabase();
      removeJournals(this.#folder, (generation) => generation <= written);
    } finally {
      for (const [generation, journal] of this.#journals) {
        if (generation > written) break;
        this.#closeJournal(journal);
        this.#journals.delete(generation);
      }
    }
  }

  #closeJournal(journal: Journal): void {
    const closed = journal.close();
    this.#journalsClosed = this.#journalsClosed.then(() => closed);
  }

  #throwFailure(): void {
    const failure = this.#failure;
    if (failure === undefined) return;
    const { code, message, hint } = failure;
    // its stack says who went on with a failed store
    throw new CoterieError(code, message, {
      ...(hint === undefined ? {} : { hint }),
      cause: failure,
    });
  }

  #coded(thrown: unknown, what: string): CoterieError {
    const error = storeError(thrown, what);
    return error.code === "STORE_DAMAGED" || error.code === "STORE_LOST"
      ? this.#fail(error)
      : error;
  }

  #fail(error: CoterieError): CoterieError {
    if (this.#failure !== undefined) return this.#failure;
    this.#failure = error;
    this.#onFailure?.(error);
    return error;
  }
}
