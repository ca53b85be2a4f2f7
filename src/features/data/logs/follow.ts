/** Reads logs: their last items, and new ones as they arrive. */
import { equals } from "uint8arrays/equals";
import { createYielder } from "../../../core/concurrency.ts";
import { limits } from "../../../core/limits.ts";
import { type Change, changesOfKey, followChanges } from "../../../state/change-feed.ts";
import { decodeEntry } from "../../../state/format/entry.ts";
import type { State } from "../../../state/state.ts";
import { writersOf } from "../../../state/storage/sweep-rows.ts";
import type { KeyRef } from "../../../state/storage/tables.ts";
import { anyBody, epochOf } from "../../../state/write.ts";
import {
  itemsOf,
  type LogItem,
  logKeyRef,
  type LogPosition,
  LogTail,
  readLogTail,
  uncompactedEntries,
} from "../../../crdt/log.ts";
import { notRestored } from "../../../crdt/log-restore.ts";
import type { OpenNamespace } from "../../framework/namespace-resolver.ts";
import type { LogCursor } from "./log-cursor.ts";
import { RecentItems } from "./recent-items.ts";

type LogContext = Pick<OpenNamespace, "node" | "state" | "clock">;

/** The last items before a position, oldest first. `isWhole` is true if there are no older ones. */
export async function readTail(
  context: LogContext,
  namespace: string,
  key: string,
  options: { readonly limit: number; readonly before: LogPosition | undefined },
  signal: AbortSignal,
): Promise<{ items: readonly LogItem[]; isWhole: boolean }> {
  const tail = new LogTail({ ...options, bytesMax: limits.listBytesMax });
  await readEntries(context, logKeyRef(namespace, key), tail, signal);
  return tail.finish();
}

async function readEntries(
  { clock, state }: LogContext,
  keyRef: KeyRef,
  tail: LogTail,
  signal: AbortSignal,
): Promise<void> {
  const breathe = createYielder(clock);
  for (const _ of readLogTail(state, keyRef, tail)) {
    await breathe();
    signal.throwIfAborted();
  }
}

export type FollowedItem = LogItem & { readonly followsDeletion?: true };

/** As `watchLog`, for readers that take only items, and so learn of a deletion with the next one. */
export async function* followLog(
  context: LogContext,
  namespace: string,
  key: string,
  limit: number,
  signal: AbortSignal,
): AsyncGenerator<FollowedItem, void> {
  let wasDeleted = false;
  for await (const change of watchLog(context, logKeyRef(namespace, key), limit, signal)) {
    if (change.kind === "deletion") wasDeleted = true;
    if (change.kind !== "item") continue;
    yield wasDeleted ? { ...change.item, followsDeletion: true } : change.item;
    wasDeleted = false;
  }
}

/**
 * - `item`: of the first items, only the last has a cursor.
 * - `start`: stands in for the first items if there are none.
 * - `removal`: this node has removed values, which the change feed omits, so cursors are no longer valid.
 */
export type LogChange =
  | { readonly kind: "item"; readonly item: LogItem; readonly cursor?: LogCursor }
  | { readonly kind: "start" | "deletion"; readonly cursor: LogCursor }
  | { readonly kind: "removal" };

/**
 * Yields the last `from` items, or what followed the cursor `from`, and then each new item as it arrives, wherever its place in the log
 * is. Items of a checkpoint are new only if they arrived within it, so items that are known on their own are remembered until a checkpoint
 * lists them.
 */
export async function* watchLog(
  context: LogContext,
  keyRef: KeyRef,
  from: number | LogCursor,
  signal: AbortSignal,
): AsyncGenerator<LogChange, void> {
  const { state } = context;
  let { storeId } = state;
  const start =
    typeof from === "number"
      ? yield* startAtTail(context, keyRef, from, signal)
      : { cursor: from, known: await knownAt(context, keyRef, from, signal) };
  let { known } = start;
  let { after, epoch } = start.cursor;
  const cursorAt = (revision: bigint): LogCursor => cursorOf(revision, epoch, known);
  for await (const page of followChanges(context, after, changesOfKey(keyRef), signal)) {
    if (!equals(storeId, state.storeId)) {
      ({ storeId } = state);
      yield { kind: "removal" };
    }
    if (page.changes.length === 0) continue;
    await state.commits.flushSuperseded(after);
    for (const change of page.changes) {
      const { revision } = change;
      // Each deletion opens a new epoch.
      const { epoch: current = 0n } = decodeEntry(change.encoded);
      if (current !== (epoch ?? current)) {
        [epoch, known] = [undefined, new RecentItems()];
        yield { kind: "deletion", cursor: cursorAt(revision - 1n) };
      }
      const items = itemsOf(change);
      if (items.length > 0) epoch = current;
      const before = cursorAt(revision - 1n);
      const taken = revision === start.cursor.after + 1n ? start.cursor.taken : 0n;
      const fresh = takeNewItems(state, change, items, known).filter(({ at }) => at >= taken);
      for (const each of fresh) {
        const isLast = each === fresh.at(-1);
        const cursor = isLast ? cursorAt(revision) : { ...before, taken: BigInt(each.at + 1) };
        yield { kind: "item", item: each.item, cursor };
      }
    }
    after = page.through;
  }
}

function cursorOf(after: bigint, epoch: bigint | undefined, known: RecentItems): LogCursor {
  return { after, taken: 0n, epoch, newest: known.newest, digest: known.digest };
}

/** Updates `known`, and returns the items of a change that the follower lacks, with their places in it. */
function takeNewItems(
  state: State,
  { keyRef, range, revision }: Change,
  items: readonly LogItem[],
  known: RecentItems,
): { readonly item: LogItem; readonly at: number }[] {
  const placed = items.map((item, at) => ({ item, at }));
  if (items[0]?.restorer !== undefined) {
    // Another member may have restored the same items before.
    const missing = new Set(notRestored(state, keyRef, items, revision));
    return placed.filter(({ item }) => missing.has(item));
  }
  if (range !== undefined) return placed.filter(({ item }) => !known.delete(item));
  for (const item of items) known.add(item);
  return placed;
}

async function* startAtTail(
  context: LogContext,
  keyRef: KeyRef,
  limit: number,
  signal: AbortSignal,
): AsyncGenerator<LogChange, { cursor: LogCursor; known: RecentItems }> {
  const { clock, state } = context;
  const last = state.revision();
  const epoch = anyBody(state.live(keyRef)) ? epochOf(state.live(keyRef)) : undefined;
  const tail = new LogTail({ limit, bytesMax: limits.listBytesMax, arrivedBy: last });
  const known = new RecentItems();
  const breathe = createYielder(clock);
  for (const entry of uncompactedEntries(state, keyRef)) {
    if (entry.revision > last) continue;
    tail.add(entry);
    for (const item of itemsOf(entry)) known.add(item);
    await breathe();
    signal.throwIfAborted();
  }
  await readEntries(context, keyRef, tail, signal);
  const { items } = tail.finish();
  const cursor = cursorOf(last, epoch, known);
  for (const item of items) yield { kind: "item", item, ...(item === items.at(-1) && { cursor }) };
  if (items.length === 0) yield { kind: "start", cursor };
  return { cursor, known };
}

/**
 * Rebuilds the recent items of a cursor. Checkpoints may have replaced some since, and do not tell when an item arrived. Their items up to
 * the cursor's latest timestamp count as known only if the digest confirms it, so an item may come twice, but none is missed.
 */
async function knownAt(
  { clock, state }: LogContext,
  keyRef: KeyRef,
  { after, newest, digest }: LogCursor,
  signal: AbortSignal,
): Promise<RecentItems> {
  const [certain, likely] = [new RecentItems(), new RecentItems()];
  const breathe = createYielder(clock);
  for (const entry of uncompactedEntries(state, keyRef)) {
    for (const item of entry.revision <= after ? itemsOf(entry) : []) {
      certain.add(item);
      likely.add(item);
    }
    await breathe();
    signal.throwIfAborted();
  }
  const rows = "checkpoints";
  for (const writer of writersOf(state.reader(keyRef.namespace, keyRef.type), keyRef, rows)) {
    for (const entry of state.live(keyRef, { rows, writer, reverse: true })) {
      if (entry.revision <= after) break;
      for (const item of itemsOf(entry))
        if (item.stamp <= newest && item.restorer === undefined) likely.add(item);
      await breathe();
      signal.throwIfAborted();
    }
  }
  return likely.digest === digest ? likely : certain;
}
