/**
 * The names and stat data that the bases of one directory have, packed so that a scan can hand them to the disk thread without parsing
 * them. Layout: docs/reference/formats/storage.md, "Folders".
 */
import type { FileStat } from "./file-system.ts";

/** What equal stat data says about a file: that it looks unchanged, or that it is also settled (engine/hidden-edits.ts). */
const trusts = { unsettled: 1, settled: 2 } as const;
export type Trust = keyof typeof trusts;

/** Without `stat`, it is no file, or one whose stat data proves nothing. */
export type StatEntry = { readonly name: string; readonly stat: FileStat | undefined };

/** The bases of a directory. The lists are outdated for the names in `changed`. */
export type KnownStats = {
  readonly lists: readonly Uint8Array[];
  readonly changed: readonly string[];
};

const countBytes = 4;
const entryBytes = 1 + 4 * 8;
const entryAt = (position: number): number => countBytes + position * entryBytes;
const bufferOf = (list: Uint8Array): Buffer =>
  Buffer.from(list.buffer, list.byteOffset, list.length);

export const lengthOf = (list: Uint8Array): number => bufferOf(list).readUInt32BE(0);

export function encodeStatList(entries: readonly StatEntry[]): Uint8Array {
  const numbers = Buffer.alloc(entryAt(entries.length));
  numbers.writeUInt32BE(entries.length);
  for (const [position, { stat }] of entries.entries()) {
    if (stat === undefined) continue;
    let at = numbers.writeUInt8(
      stat.isSettled ? trusts.settled : trusts.unsettled,
      entryAt(position),
    );
    for (const value of [stat.ino, stat.size, stat.mtimeMs, stat.ctimeMs])
      at = numbers.writeDoubleBE(value, at);
  }
  const names = Buffer.from(entries.map(({ name }) => name).join("/"));
  return new Uint8Array(Buffer.concat([numbers, names]));
}

/** Looks names up in the lists, and remembers which were asked for. */
export class StatReader {
  readonly #names: string[];
  readonly #entries: DataView;
  readonly #changed: Set<string>;
  readonly #trust: number;
  readonly #isTaken: boolean[];
  #next = 0;
  #positions: Map<string, number> | undefined;

  /** It returns only stat data that deserves at least this trust. */
  constructor({ lists, changed }: KnownStats, trust: Trust) {
    const buffers = lists.map(bufferOf);
    const texts = buffers.map((list) => list.toString("utf8", entryAt(lengthOf(list))));
    const entries = Buffer.concat(
      buffers.map((list) => list.subarray(countBytes, entryAt(lengthOf(list)))),
    );
    this.#names = texts.length === 0 ? [] : texts.join("/").split("/");
    this.#entries = new DataView(entries.buffer, entries.byteOffset, entries.length);
    this.#changed = new Set(changed);
    this.#trust = trusts[trust];
    this.#isTaken = this.#names.map(() => false);
  }

  take(name: string): FileStat | undefined {
    const position = this.#positionOf(name);
    if (position === undefined) return undefined;
    this.#isTaken[position] = true;
    this.#next = position + 1;
    if (!this.#isTrusted(position) || this.#changed.has(name)) return undefined;
    const at = position * entryBytes;
    return {
      ino: this.#entries.getFloat64(at + 1),
      size: this.#entries.getFloat64(at + 9),
      mtimeMs: this.#entries.getFloat64(at + 17),
      ctimeMs: this.#entries.getFloat64(at + 25),
    };
  }

  /** The names that were not taken, and those that have changed. */
  rest(): Set<string> {
    return new Set([...this.#names.filter((_, at) => !this.#isTaken[at]), ...this.#changed]);
  }

  /** The names for which `take` has no stat data. */
  untrusted(): Set<string> {
    return new Set([...this.#names.filter((_, at) => !this.#isTrusted(at)), ...this.#changed]);
  }

  #isTrusted(position: number): boolean {
    return this.#entries.getUint8(position * entryBytes) >= this.#trust;
  }

  /** A listing usually has the order of the lists, which saves building a map. */
  #positionOf(name: string): number | undefined {
    if (this.#names[this.#next] === name) return this.#next;
    this.#positions ??= new Map(this.#names.map((each, position) => [each, position]));
    return this.#positions.get(name);
  }
}
