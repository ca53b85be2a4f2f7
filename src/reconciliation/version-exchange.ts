/**
 * How version vectors travel. A hello lists a few writers, each in turn, whatever the size of the group. A node that needs
 * the whole vector says so in its hello, and gets it in `versions` frames before anything is compared: a vector read later
 * could cover entries that the comparison missed. Releases up to 4a53f3e know only hellos.
 */
import { bytesKey, compareBytes } from "../core/codec.ts";
import type { VersionVector } from "../state/deletions/version-vector.ts";
import type { WriterStamp } from "../state/write.ts";
import { syncLimits } from "./limits.ts";

/** Every so many hellos list as many writers as fit, others a few. */
const hellosPerLongList = 16;
/** A node that is seldom online learns too little from hellos, so each fetches a whole vector this often. */
const vectorsPerGracePeriod = 30;

export class VersionExchange {
  readonly #vector: VersionVector;
  readonly #gracePeriodMs: () => number;
  #hellos = 0;
  /** When this node last merged a whole vector. */
  #wholeVectorMs = 0;

  constructor(vector: VersionVector, gracePeriodMs: () => number) {
    this.#vector = vector;
    this.#gracePeriodMs = gracePeriodMs;
  }

  /** `needs` says which sides are new or outdated. The versions are ascending by writer. */
  forHello(
    wallMs: number,
    needs: { readonly own: boolean; readonly peer: boolean },
  ): { versions: WriterStamp[]; wantsVector: boolean } {
    const { syncVersionsMax, syncVersionsUsually } = syncLimits;
    const isTurn = this.#hellos++ % hellosPerLongList === 0;
    const limit = isTurn || needs.own || needs.peer ? syncVersionsMax : syncVersionsUsually;
    const listed = new Map(this.#vector.next(limit).map((one) => [bytesKey(one.writer), one]));
    const isDue =
      Math.abs(wallMs - this.#wholeVectorMs) > this.#gracePeriodMs() / vectorsPerGracePeriod;
    return {
      versions: [...listed.values()].toSorted((a, b) => compareBytes(a.writer, b.writer)),
      wantsVector: needs.own || (isTurn && isDue),
    };
  }

  /** The whole vector, in at least one page. */
  pages(): WriterStamp[][] {
    const { syncVersionsPerPageMax, syncVersionPagesMax } = syncLimits;
    const all = this.#vector.next(syncVersionPagesMax * syncVersionsPerPageMax);
    const pages: WriterStamp[][] = [];
    do pages.push(all.splice(0, syncVersionsPerPageMax));
    while (all.length > 0);
    return pages;
  }

  onWholeVector(wallMs: number): void {
    this.#wholeVectorMs = wallMs;
  }
}
