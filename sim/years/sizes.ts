/** The limits of the deletion protocol. A story is far too small to reach the real ones, so most seeds shrink them. */
import { documentLimits } from "../../src/features/data/documents/limits.ts";
import { syncLimits } from "../../src/reconciliation/limits.ts";
import { stateLimits } from "../../src/state/limits.ts";
import type { Prng } from "../engine/prng.ts";

export type Sizes = {
  /** Deletions in the archive. */
  readonly archive: number;
  /** Rows of the version vector in a hello, and in a page. */
  readonly hello: number;
  readonly page: number;
  /** Spans of one writer in the version vector. */
  readonly spans: number;
  /** The pause after which a store first takes a new writer. */
  readonly pauseMs: number;
  /** Only in stories with editors: the spans of all writers, and the updates that an open document remembers. */
  readonly allSpans?: number;
  readonly recentUpdates?: number;
};

export const realSizes: Required<Sizes> = {
  archive: stateLimits.archivedDeletions.usually,
  hello: syncLimits.syncVersionsMax,
  page: syncLimits.syncVersionsPerPageMax,
  spans: stateLimits.spansPerWriterMax,
  pauseMs: stateLimits.longPauseMs,
  allSpans: stateLimits.spansMax,
  recentUpdates: documentLimits.docRecentUpdatesMax,
};
const realShortHello = syncLimits.syncVersionsUsually;

export function drawSizes(prng: Prng): Sizes {
  return {
    archive: prng.pick([1, 3, 10, realSizes.archive, realSizes.archive]),
    hello: prng.pick([1, 4, realSizes.hello]),
    page: prng.pick([1, 4, realSizes.page]),
    spans: prng.pick([2, 8, realSizes.spans, realSizes.spans]),
    // New writers would hide the faults of a rollback that keeps its writer.
    pauseMs: prng.chance(0.25) ? realSizes.pauseMs : Number.MAX_SAFE_INTEGER,
  };
}

/** The limits are global, so nothing else may run in this process meanwhile. */
export async function withSizes<T>(sizes: Sizes, run: () => Promise<T>): Promise<T> {
  setSizes({ ...realSizes, ...sizes });
  try {
    return await run();
  } finally {
    setSizes(realSizes);
  }
}

function setSizes(sizes: Required<Sizes>): void {
  const { archive, hello, page, spans, pauseMs, allSpans, recentUpdates } = sizes;
  Object.assign(documentLimits, { docRecentUpdatesMax: recentUpdates });
  Object.assign(stateLimits.archivedDeletions, { usually: archive });
  Object.assign(stateLimits, {
    spansMax: allSpans,
    spansPerWriterMax: spans,
    longPauseMs: pauseMs,
  });
  Object.assign(syncLimits, {
    syncVersionsUsually: Math.min(hello, realShortHello),
    syncVersionsMax: hello,
    syncVersionsPerPageMax: page,
  });
}
