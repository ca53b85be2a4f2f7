/** The versions of registers, and the writes that bring earlier ones back. */
import { compareBytes, concatBytes, decodeUtf8, encodeUtf8 } from "../../core/codec.ts";
import { CoterieError } from "../../core/errors.ts";
import { authorBytes } from "../../core/ids.ts";
import { registerKeyRef, registerType } from "../../crdt/register.ts";
import { decodeEntry, entryBytesUpperBound, mergeClasses } from "../../state/entry.ts";
import type { PastEntry } from "../../state/history.ts";
import { timestampMs, timestampText } from "../../state/hybrid-clock.ts";
import { liveEntriesBetween, type LiveEntry } from "../../state/live-entries.ts";
import { keyTextOf, prefixEnd, typePrefix } from "../../state/tables.ts";
import type { DeferredWrite } from "../../state/write.ts";
import type { OpenNamespace } from "../namespace-resolver.ts";

type Place = Pick<OpenNamespace, "state" | "namespace">;

/** Which version to bring back: the one with this timestamp, the one that held at a time, or else the previous one. */
export type Target = { readonly to?: string | undefined; readonly since?: number | undefined };

/** `unknown`: the history does not reach back far enough. */
export type Undo = {
  readonly key: string;
  readonly action: "restore" | "delete" | "none" | "unknown";
  readonly current: PastEntry | undefined;
  readonly version: PastEntry | undefined;
};

function versionOf({ writer, stamp, encoded }: LiveEntry): PastEntry {
  return { author: writer.subarray(0, authorBytes), stamp, body: decodeEntry(encoded).body };
}

function currentOf({ state, namespace }: Place, key: string): PastEntry | undefined {
  const [live] = state.live(registerKeyRef(namespace, key));
  return live && versionOf(live);
}

/** The latest first. */
export function* versionsOf(place: Place, key: string): Generator<PastEntry> {
  const current = currentOf(place, key);
  if (current !== undefined) yield current;
  yield* place.state.history.versions(place.namespace, key);
}

const isSame = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  a === undefined || b === undefined ? a === b : compareBytes(a, b) === 0;

/** Throws `NOT_FOUND` if no version has the timestamp `to`. */
export function planUndo(place: Place, key: string, { to, since }: Target): Undo {
  const current = currentOf(place, key);
  const isWanted = ({ stamp, body }: PastEntry): boolean => {
    if (to !== undefined) return timestampText(stamp) === to;
    // a write that was repeated counts once
    return since === undefined ? !isSame(body, current?.body) : timestampMs(stamp) < since;
  };
  let oldest: PastEntry | undefined;
  const version = versionsOf(place, key).find((each) => isWanted((oldest = each)));
  if (version === undefined && to !== undefined) {
    throw new CoterieError("NOT_FOUND", `this node has no version ${to} of the key`, {
      hint: "list them with: coterie kv history KEY",
    });
  }
  const wasCreated = timestampMs(oldest?.stamp ?? 0n) >= place.state.history.completeSinceMs;
  if (version === undefined && !wasCreated) return { key, action: "unknown", current, version };
  if (isSame(version?.body, current?.body)) return { key, action: "none", current, version };
  return { key, action: version?.body === undefined ? "delete" : "restore", current, version };
}

/** The registers after a key that have the prefix, deleted ones too, in order. */
export function registersAfter(
  { state, namespace }: Place,
  prefix: string,
  after: string | undefined,
): Generator<LiveEntry> {
  const base = typePrefix(namespace, mergeClasses.lastWriterWins, registerType);
  const within = concatBytes(base, encodeUtf8(prefix));
  const next = after === undefined ? within : concatBytes(base, encodeUtf8(`${after}\u0001`));
  const range = { from: compareBytes(next, within) > 0 ? next : within, to: prefixEnd(within) };
  return liveEntriesBetween(state.store, range, (row) =>
    registerKeyRef(namespace, decodeUtf8(keyTextOf(row, base.length))),
  );
}

/** Writes nothing if the key has changed since the plan. */
export function undoWrite({ key, current, version }: Undo, onAccepted: () => void): DeferredWrite {
  const name = { class: mergeClasses.lastWriterWins, type: registerType, key };
  const entry = { ...name, body: version?.body };
  const make: DeferredWrite["make"] = ([live]) =>
    live?.stamp === current?.stamp ? entry : undefined;
  return { ...name, bytes: entryBytesUpperBound(entry), make, onAccepted };
}
