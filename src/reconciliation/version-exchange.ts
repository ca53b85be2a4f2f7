/**
 * How version vectors travel. A hello lists a few writers, each in turn, whatever the size of the group. A node that needs
 * the whole vector says so in its hello, and gets it in `versions` frames before anything is compared: a vector read later
 * could cover entries that the comparison missed.
 *
 * Releases up to 4a53f3e know only hellos. An outdated one sends the deleted entries of all writers that were not listed.
 * These entries are dropped here, and the next hello lists their writers.
 */
import QuickLRU from "quick-lru";
import { bytesKey, compareBytes } from "../core/codec.ts";
import type { PeerId } from "../core/ports.ts";
import { peekBundle } from "../state/bundle.ts";
import { writerOf } from "../state/header.ts";
import type { VersionVector } from "../state/version-vector.ts";
import type { WriterStamp } from "../state/write.ts";
import { syncLimits } from "./limits.ts";

const { syncVersionsMax, syncVersionsPerPageMax, syncVersionPagesMax } = syncLimits;

export class VersionExchange {
  readonly #vector: VersionVector;
  /** By peer and writer: the versions that covered entries which the peer sent. */
  readonly #missed = new QuickLRU<PeerId, Map<string, WriterStamp>>({
    maxSize: syncLimits.syncSessionsMax,
  });

  constructor(vector: VersionVector) {
    this.#vector = vector;
  }

  /** At most `limit`, ascending by writer. `answered`: the peer, if it has opened the session. */
  forHello(limit: number, answered?: PeerId): WriterStamp[] {
    const listed = new Map(answered === undefined ? [] : this.#missed.get(answered));
    if (answered !== undefined) this.#missed.delete(answered);
    for (const one of this.#vector.next(limit - listed.size)) listed.set(bytesKey(one.writer), one);
    return [...listed.values()].toSorted((a, b) => compareBytes(a.writer, b.writer));
  }

  /** The whole vector, in at least one page. */
  pages(): WriterStamp[][] {
    const all = this.#vector.next(syncVersionPagesMax * syncVersionsPerPageMax);
    const pages: WriterStamp[][] = [];
    do pages.push(all.splice(0, syncVersionsPerPageMax));
    while (all.length > 0);
    return pages;
  }

  /** Returns false for a bundle of an outdated peer that was taken in before, and whose deletion may have been collected. */
  admit(peer: PeerId, bundle: Uint8Array, horizon: bigint): boolean {
    const header = peekBundle(bundle);
    if (header === undefined || header.stamp >= horizon) return true;
    const writer = writerOf(header);
    const stamp = this.#vector.get(writer);
    if (stamp === undefined || stamp < header.stamp) return true;
    const missed = this.#missed.get(peer) ?? new Map<string, WriterStamp>();
    // one place is for this node's own writer
    if (missed.size < syncVersionsMax - 1) missed.set(bytesKey(writer), { writer, stamp });
    this.#missed.set(peer, missed);
    return false;
  }
}
