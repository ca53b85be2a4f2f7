/**
 * Carries the history of a sharded scope along with its copies. A holder fetches it before its new copy is ready, and before it lets
 * another one go. Versions are not signed, so only writers take part: they could write the same values themselves.
 * A holder gets only what was erased since its access began.
 */
import { toCoterieError } from "../core/errors.ts";
import type { Clock, Log, PeerId, Random } from "../core/ports.ts";
import { type HistoryAnswer, type HistoryCursor, historyRunBytes } from "./frames.ts";
import { scopeLimits } from "./limits.ts";
import type { ScopeCopy } from "./scope-copy.ts";

type HistoryTransferDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly random: Random;
  readonly copy: ScopeCopy;
  /** False unless the scope is sharded, and both nodes may write. */
  readonly mayShare: (peer: PeerId) => boolean;
  readonly accessSinceMs: (peer: PeerId) => number;
  readonly ask: (peer: PeerId, from: HistoryCursor) => Promise<HistoryAnswer | undefined>;
};

export class HistoryTransfer {
  readonly #deps: HistoryTransferDeps;
  /** Names the offsets of this copy, which a restart or a new store can use again. */
  readonly #run: string;
  /** A handoff that has timed out continues from here. */
  readonly #cursors = new Map<PeerId, HistoryCursor>();
  readonly #fetching = new Map<PeerId, Promise<boolean>>();

  constructor(deps: HistoryTransferDeps) {
    this.#deps = deps;
    this.#run = deps.random.bytes(historyRunBytes).toHex();
  }

  answer(peer: PeerId, { run, offset }: HistoryCursor): HistoryAnswer | undefined {
    const { accessSinceMs, copy, mayShare } = this.#deps;
    if (!mayShare(peer)) return undefined;
    const page = copy.state.history.page(
      run === this.#run ? offset : 0,
      scopeLimits.historyPage,
      accessSinceMs(peer),
    );
    return { run: this.#run, page };
  }

  /** Resolves with true once this copy has the versions that the peer has now. */
  async fetch(peer: PeerId): Promise<boolean> {
    // one that is under way may have read its last page already
    while (this.#fetching.has(peer)) await this.#fetching.get(peer);
    const fetched = this.#fetchPages(peer)
      .catch((error: unknown) => {
        const { message: reason } = toCoterieError(error);
        this.#deps.log.warn("could not store the history of a namespace; will retry", { reason });
        return false;
      })
      .finally(() => this.#fetching.delete(peer));
    this.#fetching.set(peer, fetched);
    return fetched;
  }

  async #fetchPages(peer: PeerId): Promise<boolean> {
    const { ask, clock, copy, mayShare } = this.#deps;
    const endMs = clock.monotonicMs() + scopeLimits.handoffMs;
    while (mayShare(peer) && clock.monotonicMs() < endMs) {
      const from = this.#cursors.get(peer) ?? { run: this.#run, offset: 0 };
      const answer = await ask(peer, from);
      await copy.store.congestion?.();
      if (answer === undefined || !mayShare(peer)) return false;
      const { run, page } = answer;
      copy.state.history.absorb(page, run !== from.run, clock.wallMs());
      this.#cursors.set(peer, { run, offset: page.next });
      if (!page.hasMore) return true;
    }
    return false;
  }
}
