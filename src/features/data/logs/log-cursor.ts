/** Where the follower of a log stands, as text that a program can keep. */
import { concatBytes, encodeUtf8 } from "../../../core/codec.ts";
import { sha256 } from "../../../core/identity.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { State } from "../../../state/state.ts";
import type { KeyRef } from "../../../state/storage/tables.ts";

export type LogCursor = {
  /** The follower has had all changes up to this revision. */
  readonly after: bigint;
  /** How many items of the next revision it has had too. */
  readonly taken: bigint;
  /** The epoch of its items; undefined if it has none. */
  readonly epoch: bigint | undefined;
  /** The latest timestamp and the digest of its `RecentItems`. */
  readonly newest: bigint;
  readonly digest: bigint;
};

/** Identifies a log in this store, so that the cursor of another is refused instead of skipping items. */
export function cursorPrefix({ storeId }: State, { namespace, key }: KeyRef): string {
  const name = encodeUtf8(JSON.stringify([namespace, key]));
  return sha256(concatBytes(storeId, name)).subarray(0, 8).toHex();
}

export function formatLogCursor(prefix: string, cursor: LogCursor): string {
  const { after, taken, newest, digest, epoch } = cursor;
  const numbers = [after, taken, newest, digest, ...(epoch === undefined ? [] : [epoch])];
  return [prefix, ...numbers.map((each) => each.toString(16))].join("-");
}

/** Throws `BAD_CURSOR` unless this store's change feed continues from there. */
export function parseLogCursor(state: State, prefix: string, text: string): LogCursor {
  const [first, ...parts] = text.split("-");
  if (/^[0-9a-f]{16}(?:-[0-9a-f]{1,16}){4,5}$/.test(text) && first === prefix) {
    const numbers = parts.map((part) => BigInt(`0x${part}`));
    const [after = 0n, taken = 0n, newest = 0n, digest = 0n, epoch] = numbers;
    if (state.hasRevision(taken > 0n ? after + 1n : after))
      return { after, taken, newest, digest, epoch };
  }
  throw badLogCursor("this cursor is not from this log in this node's store");
}

export function badLogCursor(message: string): CoterieError {
  return new CoterieError("BAD_CURSOR", message, { hint: "follow the log without a cursor" });
}
