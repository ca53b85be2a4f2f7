/**
 * The disk of one node: sorted rows, changed by transactions. What was committed is visible at once and on disk later;
 * a power cut takes back any number of the last commits that no flush has confirmed, a kill none. Reads, writes and
 * flushes fail on demand with the coded errors of src/host/store/store.ts.
 */
import { CoterieError } from "../../src/core/errors.ts";
import type {
  RangeOptions,
  Row,
  Store,
  StoreWriter,
  TransactionOptions,
} from "../../src/core/ports.ts";
import type { Prng } from "../engine/prng.ts";
import type { ProcessClock } from "../engine/virtual-clock.ts";
import { DiskSpace } from "./disk-space.ts";

/** What a commit changed, as it was before; undefined where there was nothing. */
type Undo = Map<string, Uint8Array | undefined>;

export type DiskFaults = {
  full: boolean;
  /** Probabilities of one transaction, flush or read to fail. */
  writeErrors: number;
  flushErrors: number;
  readErrors: number;
};

export type SimStoreOptions = {
  /** Acknowledges a flush that has not happened: a bug planted on purpose. */
  readonly flushesEarly: boolean;
};

const flushMs = { from: 0.5, fast: 3, to: 12 };
/** A disk writes back by itself what nobody flushed. */
const writeBackMs = 2_000;

export class SimDisk {
  readonly faults: DiskFaults = { full: false, writeErrors: 0, flushErrors: 0, readErrors: 0 };
  readonly space = new DiskSpace();
  /** Keys as strings of one character a byte, which sort as the bytes do. */
  readonly #keys: string[] = [];
  readonly #values = new Map<string, Uint8Array>();
  /** Commits since the last flush, the oldest first. */
  #unsynced: { readonly undo: Undo; readonly atMs: number }[] = [];
  readonly #prng: Prng;
  readonly #options: SimStoreOptions;
  /** Until then it flushes so quickly that several puts fit in an open batch. */
  fastUntilMs = 0;
  /** No flush ends meanwhile. */
  isStalled = false;
  /** Commits taken back by power cuts. */
  lost = 0;
  /** A page of a mapped file that cannot be read ends the process (SIGBUS). */
  onReadError: () => void = () => {};
  readonly #name: string;

  /** `name` stands in what a failed read throws. */
  constructor(name: string, prng: Prng, options: SimStoreOptions) {
    this.#name = name;
    this.#prng = prng;
    this.#options = options;
  }

  /** Takes back some of what is not on disk; the number of commits that are gone. */
  powerCut(nowMs: number): number {
    const gone = this.#unsynced.filter(({ atMs }) => nowMs - atMs < writeBackMs);
    const kept = this.#prng.below(gone.length + 1);
    for (const { undo } of gone.slice(kept).toReversed()) {
      for (const [name, value] of undo) this.#set(name, value);
    }
    this.#unsynced = [];
    this.lost += gone.length - kept;
    return gone.length - kept;
  }

  /** The process is gone and the machine is not: what was committed stays. */
  kill(): void {
    this.#unsynced = [];
  }

  open(clock: ProcessClock): Store & { spareBytes(): number } {
    let undo: Undo | undefined;
    let isOpen = true;
    this.fastUntilMs = 0;

    const change = (key: Uint8Array, value: Uint8Array | undefined): void => {
      const name = nameOf(key);
      if (undo !== undefined && !undo.has(name)) undo.set(name, this.#values.get(name));
      this.#set(name, value);
    };
    const writer: StoreWriter = {
      get: (key) => this.#get(key),
      range: (options) => this.#range(options),
      put: (key, value) => change(key, Uint8Array.from(value)),
      remove: (key) => change(key, undefined),
    };
    const commit = <T>(work: (tx: StoreWriter) => T, options?: TransactionOptions): T => {
      const problem = this.space.problem(options);
      if (problem !== undefined) throw problem;
      const changed: Undo = new Map();
      undo = changed;
      try {
        this.#mayWrite();
        const result = work(writer);
        this.#mayWrite();
        this.space.charge(changed, this.#values, clock);
        if (changed.size > 0) this.#unsynced.push({ undo: changed, atMs: clock.monotonicMs() });
        return result;
      } catch (error) {
        for (const [name, value] of changed) this.#set(name, value);
        throw error;
      } finally {
        undo = undefined;
      }
    };
    return {
      get: writer.get,
      range: writer.range,
      transaction: (work, options) => {
        if (!isOpen || clock.hasEnded)
          throw new CoterieError("STORE_FAILED", "the store is closed");
        return undo === undefined ? commit(work, options) : work(writer);
      },
      flushed: (isUrgent = true) => (isUrgent ? this.#flushed(clock) : clock.sleep(writeBackMs)),
      spaceProblem: () => this.space.problem(),
      spareBytes: () => this.space.spareBytes,
      sizeBytes: () => this.#keys.length * 100,
      close: async () => {
        isOpen = false;
        this.#unsynced = [];
      },
    };
  }

  /** Reads without injected errors, for checks. */
  inspect<T>(read: () => T): T {
    const { readErrors } = this.faults;
    this.faults.readErrors = 0;
    try {
      return read();
    } finally {
      this.faults.readErrors = readErrors;
    }
  }

  /** With `isFlushed`, a row that a power cut could take away does not count. */
  has(key: Uint8Array, isFlushed: boolean): boolean {
    const name = nameOf(key);
    const oldest = isFlushed ? this.#unsynced.find(({ undo }) => undo.has(name)) : undefined;
    return (oldest?.undo ?? this.#values).get(name) !== undefined;
  }

  /** Everything in it, for comparing. */
  *rows(): Generator<[string, Uint8Array]> {
    for (const key of this.#keys) yield [key, this.#values.get(key)!];
  }

  /** As when a copy of the store is put back, while it is closed. */
  replaceRows(rows: Iterable<[string, Uint8Array]>): void {
    this.#keys.length = 0;
    this.#values.clear();
    this.#unsynced = [];
    for (const [name, value] of rows) this.#set(name, value);
  }

  /** What the worst power cut would leave, in no order. */
  *flushedRows(): Generator<[string, Uint8Array]> {
    const undone = this.#unsynced.toReversed().flatMap(({ undo }) => [...undo]);
    for (const [key, value] of new Map([...this.#values, ...undone])) if (value) yield [key, value];
  }

  async #flushed(clock: ProcessClock): Promise<void> {
    if (this.#options.flushesEarly) return;
    const last = this.#unsynced.at(-1);
    const slowestMs = clock.monotonicMs() < this.fastUntilMs ? flushMs.fast : flushMs.to;
    await clock.sleep(this.#prng.between(flushMs.from, slowestMs));
    while (this.isStalled) await clock.sleep(flushMs.to);
    if (this.#prng.chance(this.faults.flushErrors)) {
      throw new CoterieError("STORE_FAILED", "the store could not be flushed: input/output error");
    }
    if (last !== undefined) {
      this.#unsynced = this.#unsynced.slice(this.#unsynced.indexOf(last) + 1);
    }
  }

  #mayWrite(): void {
    if (this.faults.full) throw new CoterieError("STORE_FULL", "the store refused a write: full");
    if (this.#prng.chance(this.faults.writeErrors)) {
      throw new CoterieError("STORE_FAILED", injectedWriteError);
    }
  }

  #mayRead(): void {
    if (this.faults.readErrors === 0 || !this.#prng.chance(this.faults.readErrors)) return;
    this.onReadError();
    throw new CoterieError("STORE_FAILED", `${injectedReadError} of ${this.#name}`);
  }

  #get(key: Uint8Array): Uint8Array | undefined {
    this.#mayRead();
    return this.#values.get(nameOf(key))?.slice();
  }

  *#range({ from, to, reverse = false, limit = Infinity }: RangeOptions): Generator<Row> {
    this.#mayRead();
    const [low, high] = [nameOf(from), nameOf(to)];
    let last: string | undefined;
    for (let count = 0; count < limit; count++) {
      // found anew each time, for the rows may change under the reader
      const place = reverse
        ? this.#placeOf(last ?? high) - 1
        : this.#placeOf(last === undefined ? low : `${last}\0`);
      const name = this.#keys[place];
      if (name === undefined || name < low || name >= high) return;
      yield { key: bytesOf(name), value: this.#values.get(name)!.slice() };
      last = name;
    }
  }

  #set(name: string, value: Uint8Array | undefined): void {
    const known = this.#values.has(name);
    if (value === undefined) {
      if (known) this.#keys.splice(this.#placeOf(name), 1);
      this.#values.delete(name);
    } else {
      if (!known) this.#keys.splice(this.#placeOf(name), 0, name);
      this.#values.set(name, value);
    }
  }

  /** Place of the first key that is not below the name. */
  #placeOf(name: string): number {
    let low = 0;
    let high = this.#keys.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#keys[middle]! < name) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

export const injectedReadError = "the simulated disk could not be read";
export const injectedWriteError = "the store refused a write: input/output error";

function nameOf(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString("latin1");
}

function bytesOf(name: string): Uint8Array {
  return Uint8Array.from(Buffer.from(name, "latin1"));
}
