/** The versions of registers, and the writes that bring earlier ones back. */
import { equals } from "uint8arrays/equals";
import { BinaryReader, compareBytes, decodeUtf8, encodeUtf8 } from "../../../../core/codec.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { peerIdOf } from "../../../../core/ids.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { registerKeyRef, registerType } from "../../../../crdt/register.ts";
import { withLifetime } from "../../../../state/format/extensions.ts";
import { collectedRevision, readHorizon } from "../../../../state/storage/deletions.ts";
import { decodeEntry, entryBytesUpperBound, mergeClasses } from "../../../../state/format/entry.ts";
import type { Span } from "../../../../history/history.ts";
import { isExpiry, type PastEntry, versionOf } from "../../../../history/history-rows.ts";
import { isErasureName } from "../../../../history/erasure-rows.ts";
import { asUndo, restoredStampIn } from "../../../../history/overruled-writes.ts";
import { archivedDeletion } from "../../../../state/deletions/deletion-archive.ts";
import { timestampAt, timestampMs, timestampText } from "../../../../state/hybrid-clock.ts";
import { deadlineAfter } from "../../../../state/lifetimes.ts";
import { entriesAfter, mergeSorted } from "../../../../state/storage/list-keys.ts";
import type { LiveEntry } from "../../../../state/storage/live-entries.ts";
import type { DeferredWrite } from "../../../../state/write.ts";
import type { OpenNamespace } from "../../../framework/namespace-resolver.ts";
import { entryLifetime, type LifetimePlace } from "../../put-lifetime.ts";

type Place = Pick<OpenNamespace, "state" | "namespace" | "accessSinceMs" | "historySinceMs">;

/** Which version to bring back: the one with this timestamp, the one that held at a time, or else the previous one. */
export type Target = {
  readonly to?: string | undefined;
  readonly since?: number | undefined;
  /** True to replace what another member has written after the version was erased. */
  readonly replace?: boolean | undefined;
};

/** `unknown`: the history may lack the version. `changed`: another member has written the key after the version was erased. */
export type Undo = {
  readonly key: string;
  readonly action: "restore" | "delete" | "none" | "unknown" | "changed";
  /** For `none`: the last write was an undo. */
  readonly isUndone?: true;
  readonly current: PastEntry | undefined;
  readonly version: PastEntry | undefined;
  /** The plan is wrong if the key had a version in this span. */
  readonly span?: Span;
  /** For `unknown`: a member that has had what is missing. */
  readonly witness?: PeerId;
};

/** Returns a version as it was at a time: its expiry, if its lifetime had ended by then. */
function asOf(version: PastEntry, atMs: number): PastEntry {
  const { stamp, body, lifetimeMs } = version;
  if (body === undefined || lifetimeMs === undefined) return version;
  if (deadlineAfter(stamp, lifetimeMs) > atMs) return version;
  return { ...version, body: undefined, predecessor: stamp };
}

/** Returns the key's last write: its live entry, or else a collected deletion that the history still has. */
function lastWrite(
  { state, namespace }: Place,
  key: string,
  entries?: Iterable<LiveEntry>,
): PastEntry | undefined {
  const keyRef = registerKeyRef(namespace, key);
  const [live] = entries ?? state.live(keyRef);
  if (live !== undefined) return versionOf(live);
  const [last] = state.history.versionsOf(keyRef);
  const archived = archivedDeletion(state.signed, keyRef);
  if (last === undefined || last.body !== undefined || archived === undefined) return undefined;
  // The archive also has values that were dropped on a peer's word, which the history lacks.
  return new BinaryReader(archived.hash).u32() === last.rank ? last : undefined;
}

/** Returns when the lifetime of a version ends, in Unix ms. */
const deadlineOf = ({ stamp, lifetimeMs }: PastEntry): number =>
  lifetimeMs === undefined ? Infinity : deadlineAfter(stamp, lifetimeMs);

/** True if a key ended before the caller's access began. A node that still has a value of it in its own history may undo that. */
function endedBeforeAccess(place: Place, key: string, current: PastEntry): boolean {
  if (current.body !== undefined) return false;
  const endedMs = isExpiry(current) ? deadlineOf(current) : timestampMs(current.stamp);
  if (endedMs >= (place.accessSinceMs?.() ?? 0)) return false;
  const [past] = place.state.history.versionsOf({ namespace: place.namespace, key });
  return past === undefined || place.historySinceMs !== undefined;
}

/** Yields the last write, after its expiry if that is due but not written yet. */
function* liveVersions(place: Place, key: string): Generator<PastEntry> {
  const last = lastWrite(place, key);
  if (last === undefined) return;
  const current = asOf(last, place.state.nowMs());
  if (endedBeforeAccess(place, key, current)) return;
  if (current !== last) yield current;
  yield last;
}

/** The latest first. */
export function* versionsOf(place: Place, key: string): Generator<PastEntry> {
  const live = [...liveVersions(place, key)];
  yield* live;
  const stamp = live[0]?.stamp;
  // The history also has the last deletion if that was ever collected.
  const past = place.state.history
    .versionsOf({ namespace: place.namespace, key }, stamp)
    .filter((each) => each.body !== undefined || each.stamp !== stamp);
  const { historySinceMs = 0 } = place;
  let next = live.at(-1);
  for (const version of past) {
    if (erasedMs(version, next) < historySinceMs) return;
    yield version;
    next = version;
  }
}

/** Returns when a version ended, as far as the one after it tells. Without that one, it is the earliest possible time. */
function erasedMs(version: PastEntry, next: PastEntry | undefined): number {
  if (next === undefined) return timestampMs(version.stamp);
  if (isExpiry(next) && next.stamp === version.stamp) return deadlineOf(version);
  return Math.min(deadlineOf(version), timestampMs(erasingStamp(version, next)));
}

/** A member that was away may have missed the eraser's write, which the predecessor of a later one names. */
function erasingStamp(version: PastEntry, next: PastEntry): bigint {
  return (next.predecessor ?? 0n) > version.stamp ? next.predecessor! : next.stamp;
}

/**
 * Returns the deletions among a key's versions that were signed again after their collection. Each has the timestamp of the value that
 * it deletes, so its own time is unknown.
 */
export function undatedDeletions(
  { state, namespace }: Place,
  key: string,
  versions: readonly PastEntry[],
): PastEntry[] {
  const valueStamps = new Set(versions.filter(({ body }) => body).map(({ stamp }) => stamp));
  for (const live of state.live(registerKeyRef(namespace, key))) {
    const { stamp } = versionOf(live);
    if (stamp !== live.stamp) valueStamps.add(stamp);
  }
  return versions.filter((each) => !each.body && !isExpiry(each) && valueStamps.has(each.stamp));
}

function isSame(a: PastEntry | undefined, b: PastEntry | undefined): boolean {
  if (a?.body === undefined || b?.body === undefined) return a?.body === b?.body;
  return a.lifetimeMs === b.lifetimeMs && compareBytes(a.body, b.body) === 0;
}

/** Throws `NOT_FOUND` if no version has the timestamp `to`. */
export function planUndo(place: Place, key: string, target: Target): Undo {
  const { to, since, replace = false } = target;
  const [current] = liveVersions(place, key);
  const restoredStamp = current && !isExpiry(current) ? restoredStampOf(place, key) : undefined;
  if (restoredStamp !== undefined && (to ?? since) === undefined)
    return { key, action: "none", isUndone: true, current, version: current };
  const isWanted = (each: PastEntry): boolean => {
    if (to !== undefined) return timestampText(each.stamp) === to && !isExpiry(each);
    // a write that was repeated counts once
    return since === undefined ? !isSame(each, current) : timestampMs(each.stamp) < since;
  };
  let version: PastEntry | undefined;
  let next: PastEntry | undefined;
  for (const stored of versionsOf(place, key)) {
    const each = next && to === undefined ? asOf(stored, since ?? timestampMs(next.stamp)) : stored;
    if (isWanted(each)) {
      version = each;
      break;
    }
    // the previous value could be in any gap, but the one at a time only in the last
    if (next && (to ?? since) === undefined && !follows(place, each, next)) {
      return leftAlone({ key, current }, peerIdOf(next.author));
    }
    next = stored;
  }
  if (version === undefined && to !== undefined) {
    throw new CoterieError("NOT_FOUND", `this node has no version ${to} of the key`, {
      hint: "list them with: coterie kv history KEY",
    });
  }
  const change = version?.body === undefined ? "delete" : "restore";
  const found = version && { current, restoredStamp, version, next, since };
  const isKept =
    !replace &&
    found !== undefined &&
    ((to ?? since) === undefined ? followsDeletion(place, found) : isLaterWork(place, found));
  const action = isSame(version, current) ? "none" : isKept ? "changed" : change;
  const plan = { key, action, current, version } as const;
  if (to !== undefined) return plan;
  // a deletion that was collected no longer says when and what it deleted
  if (current === undefined) return leftAlone(plan);
  if (next === undefined) return plan;
  if (!follows(place, version, next, since)) return leftAlone(plan, peerIdOf(next.author));
  const before = since === undefined ? next.stamp : timestampAt(since);
  return { ...plan, span: { after: version?.stamp ?? 0n, before } };
}

/** If an undo has written the live entry, returns the timestamp of the version that it restored, or 0 for none. */
function restoredStampOf({ state, namespace }: Place, key: string): bigint | undefined {
  const [live] = state.live(registerKeyRef(namespace, key));
  return live && restoredStampIn(decodeEntry(live.encoded));
}

/** `next` is the first version after the wanted one that this node has. */
type Found = {
  readonly current: PastEntry | undefined;
  readonly restoredStamp: bigint | undefined;
  readonly version: PastEntry;
  readonly next: PastEntry | undefined;
  readonly since: number | undefined;
};

/** True if another member has written a deleted key again. The user who undoes that deletion may not know. */
function followsDeletion({ state }: Place, { current, version }: Found): boolean {
  const isDeletion = version.body === undefined && !isExpiry(version);
  return isDeletion && !equals(current!.author, state.erasures.author);
}

/** True if the current value is neither this node's nor the one that erased the version. With `since`, all of the eraser's writes yield. */
function isLaterWork(
  { state }: Place,
  { current, restoredStamp, version, next, since }: Found,
): boolean {
  if (current?.body === undefined || next === undefined) return false;
  const yielding = [state.erasures.author, ...(since === undefined ? [] : [next.author])];
  if (yielding.some((author) => equals(author, current.author))) return false;
  return (restoredStamp ?? current.stamp) > erasingStamp(version, next);
}

export function leftAlone({ key, current }: Pick<Undo, "key" | "current">, witness?: PeerId): Undo {
  return { key, action: "unknown", current, version: undefined, ...(witness && { witness }) };
}

/** True if nothing is missing between two versions. Without `earlier`, if `later` created the key. */
function follows(
  { state, namespace, historySinceMs = 0 }: Place,
  earlier: PastEntry | undefined,
  later: PastEntry,
  since = Infinity,
): boolean {
  const { history, signed } = state;
  if (history.precededAt(namespace, later) > (earlier?.stamp ?? 0n)) return false;
  // a key also looks new once its deletion is collected
  const horizon = readHorizon(signed);
  if (earlier !== undefined) return later.predecessor !== 0n || earlier.stamp >= horizon;
  if (since < timestampMs(horizon) && collectedRevision(signed, namespace) > 0n) return false;
  return timestampMs(later.stamp) >= Math.max(history.completeSinceMs, historySinceMs);
}

/** The registers after a key that have the prefix, deleted ones too, in order. */
export function registersAfter(
  place: Place,
  prefix: string,
  after: string | undefined,
): IteratorObject<string> {
  const { state, namespace } = place;
  const space = registerKeyRef(namespace, "");
  const live = entriesAfter(state.reader(namespace), space, { prefix, after });
  const past = state.history
    .namesFrom({ namespace, key: prefix }, after === undefined ? prefix : `${after}\u0001`)
    .filter((name) => !isErasureName(name));
  return mergeSorted(
    live.map(({ keyRef }) => encodeUtf8(keyRef.key)),
    past.map(({ key }) => encodeUtf8(key)),
  )
    .map((key) => decodeUtf8(key))
    .filter((key) => liveVersions(place, key).next().done !== true);
}

/** Writes nothing if the key has changed since the plan. A lifetime starts anew. */
export function undoWrite(
  place: LifetimePlace & Place,
  { key, current, version }: Undo,
  onAccepted: () => void,
): DeferredWrite {
  const name = { class: mergeClasses.lastWriterWins, type: registerType, key };
  const lifetimeMs = entryLifetime(place, version?.body && version.lifetimeMs);
  const value = withLifetime({ ...name, body: version?.body }, lifetimeMs);
  const entry = asUndo(value, version?.stamp ?? 0n);
  const make: DeferredWrite["make"] = (live) =>
    lastWrite(place, key, live)?.stamp === current?.stamp ? entry : undefined;
  return { ...name, bytes: entryBytesUpperBound(entry), make, onAccepted };
}
