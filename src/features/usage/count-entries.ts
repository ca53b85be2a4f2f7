/** Reads a state in slices, and adds up the bytes of its entries and of its history as their quotas count them. */
import { createYielder } from "../../core/concurrency.ts";
import type { Clock } from "../../core/ports.ts";
import type { Change } from "../../state/change-feed.ts";
import { isCollectable } from "../../state/deletions.ts";
import { decodeEntry } from "../../state/entry.ts";
import type { ReplacedVersion } from "../../state/history.ts";
import type { State } from "../../state/state.ts";
import { bytesPerEntry } from "../../state/usage.ts";
import { isPathKey, versionOf } from "../folders/store/versions.ts";
import { usageLimits } from "./limits.ts";

/** In bytes. `markers` are the deletions that are never collected. */
export type Tally = Record<Kind, number> & { readonly liveByType: Map<string, number> };
type Kind = "live" | "deletions" | "markers" | "deletedPaths" | "history";

export const emptyTally = (): Tally => ({
  live: 0,
  deletions: 0,
  markers: 0,
  deletedPaths: 0,
  history: 0,
  liveByType: new Map(),
});

/** What a version's two rows take besides its names and its value. */
const bytesPerVersion = 128;

/** Returns a tally for each namespace. Entries that are written meanwhile are left out, so that it ends. */
export async function countEntries(
  state: State,
  clock: Clock,
  signal: AbortSignal,
): Promise<Map<string, Tally>> {
  const tallies = new Map<string, Tally>();
  const add = (namespace: string, kind: Kind, bytes: number, type = ""): void => {
    if (!tallies.has(namespace)) tallies.set(namespace, emptyTally());
    const tally = tallies.get(namespace)!;
    tally[kind] += bytes;
    if (kind === "live") tally.liveByType.set(type, (tally.liveByType.get(type) ?? 0) + bytes);
  };
  const breathe = createYielder(clock);
  const last = state.revision();
  for (let after = 0n; after < last;) {
    const changes = state.changesAfter(after, usageLimits.sliceEntries);
    for (const change of changes) {
      if (change.revision > last) break;
      const { namespace, type } = change.keyRef;
      add(namespace, kindOf(change), change.encoded.length + bytesPerEntry, type);
    }
    after = changes.at(-1)?.revision ?? last;
    await breathe();
    signal.throwIfAborted();
  }
  for (let page = { next: 0, hasMore: true }; page.hasMore;) {
    const { versions, ...rest } = state.history.page(page.next, usageLimits.historySlice);
    for (const each of versions) add(each.name.namespace, "history", bytesOf(each));
    page = rest;
    await breathe();
    signal.throwIfAborted();
  }
  return tallies;
}

function kindOf(change: Change): Kind {
  const entry = decodeEntry(change.encoded);
  if (entry.body === undefined) return isCollectable(entry) ? "deletions" : "markers";
  const isDeletedPath = isPathKey(change.keyRef) && versionOf(change).content.kind === "deleted";
  return isDeletedPath ? "deletedPaths" : "live";
}

function bytesOf({ name, version }: ReplacedVersion): number {
  const names = Buffer.byteLength(name.namespace + name.key);
  return 2 * names + (version.body?.length ?? 0) + bytesPerVersion;
}
