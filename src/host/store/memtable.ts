/**
 * The changes of one journal, in memory. They lie in one buffer, encoded as in the journal, so a commit writes a slice of it and a
 * checkpoint hands all of it to another thread. Keys are held as names (`bytesKey`), which sort as their bytes do.
 */
import { bytesKey, copyRange } from "../../core/codec.ts";
import { returnBuffer } from "./memtable-buffers.ts";
import { partitionPoint } from "./partition-point.ts";

/** Lengths of the key (u16) and of the value (i32, -1 for a removal). */
const changeHeadBytes = 6;

/** `null` is a removed row. */
export type Change = { readonly key: Uint8Array; readonly value: Uint8Array | null };

export class Memtable {
  readonly generation: number;
  /** Roughly how much its removals will free in the database. */
  removedBytes = 0;
  #buffer: Buffer;
  #length = 0;
  /** Where the latest change of each key begins. */
  readonly #offsets = new Map<string, number>();
  /** By their first byte, so that tables without range reads are never sorted. */
  readonly #tables: (SortedNames | undefined)[] = [];
  #committed = 0;
  #undo: [name: string, offset: number | undefined][] = [];

  /** `buffer` is replaced if the changes outgrow it. */
  constructor(generation: number, buffer: Buffer) {
    this.generation = generation;
    this.#buffer = buffer;
  }

  static decode(generation: number, bytes: Uint8Array): Memtable {
    const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const table = new Memtable(generation, buffer);
    for (let at = 0; at < buffer.length;) {
      const keyEnd = at + changeHeadBytes + buffer.readUInt16BE(at);
      table.#point(buffer.toString("latin1", at + changeHeadBytes, keyEnd), at);
      at = keyEnd + Math.max(0, buffer.readInt32BE(at + 2));
    }
    table.#length = table.#committed = buffer.length;
    return table;
  }

  get length(): number {
    return this.#length;
  }

  encoded(): Uint8Array {
    return this.#buffer.subarray(0, this.#committed);
  }

  /** A copy of the value; null if the row was removed, undefined if it was not changed. */
  get(name: string): Uint8Array | null | undefined {
    const at = this.#offsets.get(name);
    if (at === undefined) return undefined;
    const length = this.#buffer.readInt32BE(at + 2);
    return length < 0 ? null : copyRange(this.#buffer, at + changeHeadBytes + name.length, length);
  }

  put(key: Uint8Array, value: Uint8Array, name = bytesKey(key)): void {
    this.#change(name, this.#append(key, value));
  }

  /** Leaves a tombstone only if it hides an older row, since range reads have to step over each. */
  remove(key: Uint8Array, hidesOlderRow: boolean, name = bytesKey(key)): void {
    const at = this.#append(key, null);
    this.#change(name, hidesOlderRow ? at : undefined);
  }

  /** Ends a transaction, unless `write` throws for its changes. */
  commit(write: (changes: Uint8Array) => void): void {
    if (this.#length === this.#committed) return;
    write(this.#buffer.subarray(this.#committed, this.#length));
    this.#committed = this.#length;
    this.#undo = [];
  }

  rollBack(): void {
    for (const [name, offset] of this.#undo.toReversed()) this.#point(name, offset);
    this.#length = this.#committed;
    this.#undo = [];
  }

  /** The first changed key with `from <= name < to`, or the last with `reverse`. */
  seek(from: string, to: string, reverse: boolean): string | undefined {
    const [low, high] = [from.charCodeAt(0), to.charCodeAt(0)];
    for (let step = 0; step <= high - low; step++) {
      const names = this.#tables[reverse ? high - step : low + step]?.all();
      const name = names?.[reverse ? lowerBound(names, to) - 1 : lowerBound(names, from)];
      if (name !== undefined) return name >= from && name < to ? name : undefined;
    }
    return undefined;
  }

  /** The latest change of each key, in order, as views of the buffer. */
  *changes(): Generator<Change> {
    for (const name of this.#tables.flatMap((names) => names?.all() ?? [])) {
      const at = this.#offsets.get(name)!;
      const keyEnd = at + changeHeadBytes + name.length;
      const length = this.#buffer.readInt32BE(at + 2);
      const value = length < 0 ? null : this.#buffer.subarray(keyEnd, keyEnd + length);
      yield { key: this.#buffer.subarray(at + changeHeadBytes, keyEnd), value };
    }
  }

  /** Do not use the memtable afterwards. */
  release(): void {
    returnBuffer(this.#buffer);
  }

  #append(key: Uint8Array, value: Uint8Array | null): number {
    const at = this.#length;
    const end = at + changeHeadBytes + key.length + (value?.length ?? 0);
    if (end > this.#buffer.length) {
      const larger = Buffer.allocUnsafeSlow(2 * end);
      this.#buffer.copy(larger, 0, 0, at);
      this.#buffer = larger;
    }
    this.#buffer.writeUInt16BE(key.length, at);
    this.#buffer.writeInt32BE(value?.length ?? -1, at + 2);
    this.#buffer.set(key, at + changeHeadBytes);
    if (value !== null) this.#buffer.set(value, end - value.length);
    this.#length = end;
    return at;
  }

  #change(name: string, offset: number | undefined): void {
    this.#undo.push([name, this.#point(name, offset)]);
  }

  /** Returns the previous offset. */
  #point(name: string, offset: number | undefined): number | undefined {
    const before = this.#offsets.get(name);
    const names = (this.#tables[name.charCodeAt(0)] ??= new SortedNames());
    if (offset !== undefined) {
      this.#offsets.set(name, offset);
      if (before === undefined) names.add(name);
    } else if (this.#offsets.delete(name)) names.delete(name);
    return before;
  }
}

/** The changes of memtables, given the newest first, in a buffer of their own. `Memtable.decode` reads them as one. */
export function joinMemtables(memtables: readonly Memtable[]): Uint8Array<ArrayBuffer> {
  const parts = memtables.map((memtable) => memtable.encoded()).toReversed();
  const bytes = parts.reduce((sum, { length }) => sum + length, 0);
  // a resizable buffer bypasses malloc, so it does not fragment this thread's heap
  const joined = new Uint8Array(new ArrayBuffer(bytes, { maxByteLength: bytes }));
  let at = 0;
  for (const part of parts) {
    joined.set(part, at);
    at += part.length;
  }
  return joined;
}

/** More new names than this are cheaper to sort in than to insert one by one. */
const insertionsMax = 256;

/** A list that is sorted when it is read. */
class SortedNames {
  #sorted: string[] = [];
  #added: string[] = [];

  add(name: string): void {
    this.#added.push(name);
  }

  delete(name: string): void {
    const at = lowerBound(this.all(), name);
    this.#sorted.splice(at, 1);
  }

  all(): readonly string[] {
    if (this.#added.length === 0) return this.#sorted;
    if (this.#added.length > insertionsMax)
      this.#sorted = this.#sorted.concat(this.#added).toSorted();
    else
      for (const name of this.#added) this.#sorted.splice(lowerBound(this.#sorted, name), 0, name);
    this.#added = [];
    return this.#sorted;
  }
}

function lowerBound(names: readonly string[], name: string): number {
  return partitionPoint(names, (each) => each < name);
}
