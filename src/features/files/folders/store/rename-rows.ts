/** The rows by which a folder notices that a rename has uncovered ignored files. */
import type { Store } from "../../../../core/ports.ts";
import { folderTables, JsonTable } from "./json-table.ts";

/** Where a directory, or a file that is ignored or held, was last seen. */
export type Place = {
  readonly path: string;
  /** Tells the inode from a later one with the same number. */
  readonly birthMs?: number | undefined;
  /** Serves the same purpose for a file without a birth time. */
  readonly mtimeMs?: number | undefined;
  readonly isDirectory: boolean;
  /** The last check did not find it there. */
  readonly isMissing?: true;
};

/** The paths that something had before it was renamed, the earliest first. */
export type Move = { readonly from: readonly string[]; readonly isHeld: boolean };

const placePrefix = "inode\0";
const movePrefix = "moved\0";

export class RenameRows {
  readonly #table: JsonTable<unknown>;

  constructor(store: Store) {
    this.#table = new JsonTable(store, folderTables.meta);
  }

  /** When the places were last checked. Undefined in an index of an earlier release. */
  get checkedMs(): number | undefined {
    return this.#table.get(placePrefix) as number | undefined;
  }

  set checkedMs(wallMs: number) {
    this.#table.set(placePrefix, wallMs);
  }

  place(ino: number): Place | undefined {
    return this.#table.get(placePrefix + ino) as Place | undefined;
  }

  setPlace(ino: number, place: Place | undefined): void {
    this.#table.set(placePrefix + ino, place);
  }

  /** Continues after an inode that it has returned before. */
  *places(after?: number): Generator<[ino: number, place: Place]> {
    for (const [key, place] of this.#table.entries(placePrefix, `${placePrefix}${after ?? ""}\0`))
      yield [Number(key.slice(placePrefix.length)), place as Place];
  }

  *moves(): Generator<[path: string, move: Move]> {
    for (const [key, move] of this.#table.entries(movePrefix))
      yield [key.slice(movePrefix.length), move as Move];
  }

  setMove(path: string, move: Move | undefined): void {
    this.#table.set(movePrefix + path, move);
  }
}
