/** The limits of the deletion protocol. A story is far too small to reach the real ones, so most seeds shrink them. */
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
};

export const realSizes: Sizes = {
  archive: stateLimits.archivedDeletions.usually,
  hello: syncLimits.syncVersionsMax,
  page: syncLimits.syncVersionsPerPageMax,
  spans: stateLimits.spansPerWriterMax,
  pauseMs: stateLimits.longPauseMs,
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
  setSizes(sizes);
  try {
    return await run();
  } finally {
    setSizes(realSizes);
  }
}

function setSizes({ archive, hello, page, spans, pauseMs }: Sizes): void {
  Object.assign(stateLimits.archivedDeletions, { usually: archive });
  Object.assign(stateLimits, { spansPerWriterMax: spans, longPauseMs: pauseMs });
  Object.assign(syncLimits, {
    syncVersionsUsually: Math.min(hello, realShortHello),
    syncVersionsMax: hello,
    syncVersionsPerPageMax: page,
  });
}
