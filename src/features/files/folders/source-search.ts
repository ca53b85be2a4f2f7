/**
 * Selects the sources of a folder's blocks. With many holders, content spreads from neighbour to neighbour: if each dialled the author
 * of every file, they would all end up connected.
 */
import QuickLRU from "quick-lru";
import { CoterieError } from "../../../core/errors.ts";
import type { Clock, PeerId } from "../../../core/ports.ts";
import { TokenBucket } from "../../../core/token-bucket.ts";
import { transferLimits } from "../transfer/limits.ts";

export type SourceSearchDeps = {
  readonly clock: Clock;
  /** The other holders that are online. */
  holders(): readonly PeerId[];
  isConnected(peer: PeerId): boolean;
};

export type Search = {
  /** Hashes. `ask` removes those that arrive. */
  readonly missing: ReadonlySet<string>;
  readonly signal: AbortSignal;
  authors(): readonly PeerId[];
  /** Resolves with those that sent something. */
  ask(peers: readonly PeerId[]): Promise<readonly PeerId[]>;
};

const { fetchSourcesMax } = transferLimits;
/** Neighbours learn of a version when this node does, and get this long to fetch it. The pause between questions doubles. */
const neighboursMs = 1_500;
const firstPauseMs = 250;
/** Of questions to holders that merely may have it: a file that nobody has is retried for ever. */
const guessRate = { burst: 24, perSecond: 1 / 60 };
const guessesAtOnce = 3;

export class SourceSearch {
  readonly #deps: SourceSearchDeps;
  readonly #guesses = new TokenBucket(guessRate);
  readonly #guessedMs = new Map<PeerId, number>();
  /** One hash of each search that neighbours have had their time for. */
  readonly #awaited = new QuickLRU<string, true>({ maxSize: 1_024 });
  #lastUseful: readonly PeerId[] = [];

  constructor(deps: SourceSearchDeps) {
    this.#deps = deps;
  }

  /** Resolves when nothing is missing or all holders were asked. Rejects with `NOT_FOUND` if some are left for a later search. */
  async run(search: Search): Promise<void> {
    const holders = this.#deps.holders();
    if (holders.length <= fetchSourcesMax) return void (await search.ask(holders));
    const unasked = new Set(holders);
    for (const peer of this.#guessedMs.keys()) if (!unasked.has(peer)) this.#guessedMs.delete(peer);
    for await (const peers of this.#rounds(search, unasked)) {
      if (peers.length === 0) continue;
      for (const peer of peers) unasked.delete(peer);
      const useful = await search.ask(peers);
      if (useful.length > 0) this.#lastUseful = useful;
      if (search.missing.size === 0) return;
    }
    if (unasked.size > 0) throw new CoterieError("NOT_FOUND", "the members asked so far lack it");
  }

  async *#rounds(search: Search, unasked: ReadonlySet<PeerId>): AsyncGenerator<PeerId[]> {
    const { clock, isConnected } = this.#deps;
    const unaskedOf = (peers: readonly PeerId[]): PeerId[] =>
      [...new Set(peers)].filter((peer) => unasked.has(peer)).slice(0, fetchSourcesMax);
    const authors = search.authors();
    const neighbours = unaskedOf([...authors, ...this.#lastUseful, ...unasked].filter(isConnected));
    const untilMs = clock.monotonicMs() + neighboursMs;
    yield neighbours;
    const [hash = ""] = search.missing;
    if (neighbours.length > 0 && !this.#awaited.has(hash)) {
      this.#awaited.set(hash, true);
      for (let pauseMs = firstPauseMs; clock.monotonicMs() < untilMs; pauseMs *= 2) {
        await clock.sleep(pauseMs, search.signal);
        yield neighbours;
      }
    }
    yield unaskedOf(authors);
    for (let peers = this.#guess(unasked); peers.length > 0; peers = this.#guess(unasked))
      yield peers;
  }

  /** Those that were asked longest ago, so that each gets a turn. */
  #guess(unasked: ReadonlySet<PeerId>): PeerId[] {
    const nowMs = this.#deps.clock.monotonicMs();
    const lastMs = (peer: PeerId): number => this.#guessedMs.get(peer) ?? -1;
    const peers = [...unasked]
      .toSorted((a, b) => lastMs(a) - lastMs(b))
      .slice(0, guessesAtOnce)
      .filter(() => this.#guesses.take(nowMs));
    for (const peer of peers) this.#guessedMs.set(peer, nowMs);
    return peers;
  }
}
