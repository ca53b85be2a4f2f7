/** The ledger's rows for a folder's paths. A store forgets a version once it is replaced, so only these tell what the log has of the past. */
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter, concatBytes, encodeUtf8 } from "../../../../core/codec.ts";
import { sha256 } from "../../../../core/identity.ts";
import { hashBytes } from "../../../../core/ids.ts";
import { decodeEntry } from "../../../../state/format/entry.ts";
import { timestampMs } from "../../../../state/hybrid-clock.ts";
import { supersedesEntry, type VersionedEntry } from "../../../../state/merge.ts";
import { versionOf } from "../../folders/store/versions.ts";
import {
  decodePast,
  encodePast,
  type PastEntry,
  type PathEntry,
  readPathEntry,
  writePathEntry,
} from "../format/history.ts";
import type { LedgerRows } from "./ledger-rows.ts";

/** `hash` is its leaf hash. */
export type LoggedPath = PathEntry & { readonly hash: Uint8Array };

/** History counts from `leftAtMs`, when this node saw the successor in the log, since a laptop may send its deletion weeks late. */
export type LeftEntry = PastEntry & { readonly leftAtMs: number };

const nameBytes = 16;

const versioned = (each: LoggedPath): VersionedEntry => ({
  ...each,
  entry: decodeEntry(each.encoded),
});

export const hasContent = (each: PathEntry): boolean => versionOf(each).content.kind !== "deleted";

function decodePaths(bytes: Uint8Array = new Uint8Array(0)): LoggedPath[] {
  const [reader, all] = [new BinaryReader(bytes), [] as LoggedPath[]];
  while (reader.remaining > 0)
    all.push({ hash: reader.bytes(hashBytes), ...readPathEntry(reader) });
  return all;
}

function decodeLeft(bytes: Uint8Array): LeftEntry {
  return { leftAtMs: new BinaryReader(bytes).u48(), ...decodePast(bytes.subarray(6)) };
}

export class PathRows {
  readonly #rows: LedgerRows;

  constructor(rows: LedgerRows) {
    this.#rows = rows;
  }

  /** Call it once for each entry of the log, in any order. */
  add(added: LoggedPath, nowMs: number): void {
    const next = versioned(added);
    const name = sha256(encodeUtf8(next.entry.key)).subarray(0, nameBytes);
    const known = decodePaths(this.#rows.get("paths", name));
    if (known.some(({ hash }) => equals(hash, added.hash))) return;
    const successor = known.find((each) => supersedesEntry(versioned(each), next));
    if (successor !== undefined) return this.#addPast(added, successor, nowMs);
    const out = new BinaryWriter();
    for (const each of [added, ...known]) {
      if (each !== added && supersedesEntry(next, versioned(each)))
        this.#addPast(each, added, nowMs);
      else writePathEntry(out.bytes(each.hash), each);
    }
    this.#rows.store.transaction((tx) => tx.put(this.#rows.key("paths", name), out.finish()));
  }

  /** Yields the entries that no other one in the log replaces, in slices. */
  latest(): IteratorObject<LoggedPath[]> {
    return this.#rows
      .slices("paths")
      .map((rows) => rows.flatMap(({ value }) => decodePaths(value)));
  }

  /** Yields the versions that were replaced since the checkpoint, the oldest first, in slices. */
  past(): IteratorObject<LeftEntry[]> {
    return this.#rows.slices("past").map((rows) => rows.map(({ value }) => decodeLeft(value)));
  }

  get oldest(): LeftEntry | undefined {
    const row = this.#rows.first("past");
    return row && decodeLeft(row.value);
  }

  #addPast(past: LoggedPath, successor: LoggedPath, nowMs: number): void {
    if (!hasContent(past)) return;
    const leftAt = new BinaryWriter().u48(Math.floor(nowMs)).finish();
    const key = this.#rows.key("past", concatBytes(leftAt, past.hash.subarray(0, nameBytes)));
    const value = encodePast({ ...past, untilMs: timestampMs(successor.stamp) });
    this.#rows.store.transaction((tx) => tx.put(key, concatBytes(leftAt, value)));
  }
}
