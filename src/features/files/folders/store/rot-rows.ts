/** The files that the disk has damaged, and those that must be read to find out. The decisions are in engine/rot.ts. */
import type { FileStat } from "../disk/file-system.ts";
import type { FileContent } from "../model/content.ts";
import type { FolderIndex } from "./folder-index.ts";
import { folderTables, JsonTable, writeUnlessFull } from "./json-table.ts";

export type Rot = {
  /** Of the base whose bytes the file has lost. */
  readonly id: number;
  readonly stat: FileStat;
  /** What the file has instead. Absent if it cannot be read. */
  readonly found?: FileContent | undefined;
  /** `hold` leaves the file alone until the user decides. */
  readonly action: "repair" | "hold";
};

const prefix = "rot1\0";

export class RotRows {
  /** Called when a file that may have been confirmed turns out to be damaged. */
  onFound: (path: string) => void = () => undefined;
  readonly #index: FolderIndex;
  readonly #rows: JsonTable<Rot>;
  readonly #doubted = new Set<string>();
  readonly #listeners = new Set<(path: string) => void>();
  #all: Map<string, Rot> | undefined;

  constructor(index: FolderIndex) {
    this.#index = index;
    this.#rows = new JsonTable(index.store, folderTables.meta);
  }

  /** By path. A release before 0.8.0 may have replaced a base and left its row. */
  get all(): ReadonlyMap<string, Rot> {
    return (this.#all ??= new Map(
      this.#rows
        .entries(prefix)
        .map(([key, rot]) => [key.slice(prefix.length), rot] as const)
        .filter(([path, { id }]) => this.#index.base(path)?.id === id),
    ));
  }

  /** The files whose stat data must not be believed. */
  get distrusted(): string[] {
    return [...this.all.keys(), ...this.#doubted];
  }

  distrusts(path: string): boolean {
    return this.all.has(path) || this.#doubted.has(path);
  }

  /** Has the engine read the file again, unless it is known to be damaged. */
  doubt(path: string): void {
    if (this.distrusts(path)) return;
    this.#doubted.add(path);
    this.#announce(path);
  }

  /** For a finding outside the engine. */
  report(path: string, rot: Rot | undefined): void {
    this.set(path, rot);
    this.#announce(path);
  }

  /** Ends any doubt about the path. On a full disk, the result lasts only until the next start. */
  set(path: string, rot: Rot | undefined): void {
    this.#doubted.delete(path);
    const known = this.all.get(path);
    if (JSON.stringify(rot) === JSON.stringify(known)) return;
    if (rot === undefined) this.#all!.delete(path);
    else this.#all!.set(path, rot);
    writeUnlessFull(this.#index.store, () => this.#rows.set(prefix + path, rot));
    if (known === undefined) this.onFound(path);
  }

  /** Calls `listener` after `doubt` and `report`. The returned function unsubscribes. */
  onDistrust(listener: (path: string) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  #announce(path: string): void {
    for (const listener of this.#listeners) listener(path);
  }
}
