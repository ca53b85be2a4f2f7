/** Conditional writes of keys. Each type of a key has its own etag. */
import { createHash } from "node:crypto";
import { absentEtag } from "../../api/changed.ts";
import { requireMatch } from "../../api/precondition.ts";
import { currentRecord, registerType } from "../../crdt/register.ts";
import { entryBytesUpperBound } from "../../state/format/entry.ts";
import type { State } from "../../state/state.ts";
import type { LiveEntry } from "../../state/storage/live-entries.ts";
import { type DeferredWrite, isDeferred, type Write } from "../../state/write.ts";

/** Hashes the live entries of one type of a key, in the order of the store. */
export class KeyEtag {
  readonly #state: State;
  readonly #hash = createHash("sha256");
  #exists = false;

  constructor(state: State) {
    this.#state = state;
  }

  add(row: LiveEntry): this {
    this.#hash.update(row.hash);
    // A value whose lifetime has ended stays live until its deletion is written.
    this.#exists ||=
      !row.isDeletion &&
      (row.keyRef.type !== registerType || currentRecord(this.#state, row) !== undefined);
    return this;
  }

  finish(): string {
    return this.#exists ? this.#hash.digest("hex").slice(0, 32) : absentEtag;
  }
}

/** Throws `CHANGED` unless the entries have the expected etag, if there is one. */
export function requireKeyMatch(
  state: State,
  key: string,
  expected: string | undefined,
  live: Iterable<LiveEntry>,
): void {
  requireMatch(key, expected, () => {
    const etag = new KeyEtag(state);
    for (const row of live) etag.add(row);
    return etag.finish();
  });
}

/** Returns a write that checks the expected etag inside its own transaction. */
export function ifMatching<Given extends Write>(
  state: State,
  expected: string | undefined,
  given: Given,
): Given | DeferredWrite {
  if (expected === undefined) return given;
  const write = deferred(given);
  const make: DeferredWrite["make"] = (live, at, earlier) => {
    requireKeyMatch(state, write.key, expected, live);
    return write.make(live, at, earlier);
  };
  return { ...write, make };
}

function deferred(write: Write): DeferredWrite {
  if (isDeferred(write)) return write;
  const { class: entryClass, type, key } = write;
  return { class: entryClass, type, key, bytes: entryBytesUpperBound(write), make: () => write };
}
