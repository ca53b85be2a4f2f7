/**
 * Fetches the blocks of a DAG from several members at once. Every block is checked against its CID before it is stored or
 * its links are followed. A peer that sends a wrong block is dropped and penalized; one that does not answer is dropped, and
 * the others continue. Blocks that are in the store already are not requested. A wrong block is requested from its sender
 * once more, which makes that peer check its copy.
 */
import { addAbortListener } from "node:events";
import type { CID } from "multiformats/cid";
import PQueue from "p-queue";
import { settledWithin } from "../../../core/concurrency.ts";
import { CoterieError, type ErrorCode, toCoterieError } from "../../../core/errors.ts";
import type {
  BulkChannel,
  BulkNet,
  Clock,
  Hasher,
  Log,
  Metrics,
  PeerId,
  RateLimiter,
} from "../../../core/ports.ts";
import { isPooled } from "./buffer-pool.ts";
import { type Blocks, discardingBlocks } from "./cid.ts";
import { transferLimits } from "./limits.ts";
import { type FetchProgress, FetchSession, type Want } from "./fetch.ts";
import { blocksProtocol } from "./frames.ts";
import type { LinkSelector } from "./missing-blocks.ts";
import { type BlockAnswer, PeerSession } from "./peer-session.ts";
import { isDigestOf, matchesCid } from "./verify.ts";

export type FetcherDeps = {
  readonly bulk: BulkNet;
  /** Of its channels; that of shares by default. */
  readonly purpose?: string;
  readonly blocks: Blocks;
  readonly rateLimiter: RateLimiter;
  readonly hasher: Hasher;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Called for a block that does not match its CID. */
  penalize(peer: PeerId, reason: string): void;
};

export type FetchOptions = {
  /** Peers that may have the DAG, in the order in which to ask them. */
  readonly sources: Iterable<PeerId> | AsyncIterable<PeerId>;
  /** A costly search for other peers. It begins only if `sources` fail, lack a block or take long. */
  readonly moreSources?: AsyncIterable<PeerId>;
  /** Selects the links to follow, for a part of a DAG; all by default. */
  readonly links?: LinkSelector;
  readonly signal: AbortSignal;
  readonly onProgress?: (progress: FetchProgress) => void;
  readonly transport?: "libp2p";
  /** Skips blocks that no peer has, instead of failing. */
  readonly skipsUnavailable?: boolean;
  /** @internal A wrong block counts as damage on the peer's disk, and the peer stays a source of the other blocks. */
  readonly forgivesWrongBlocks?: boolean;
  /** @internal Takes the blocks in place of the store. */
  readonly into?: Blocks;
  /** @internal Fetches all other blocks before it fails for one that no peer has. */
  readonly failsLast?: boolean;
};

/** What one peer contributed. */
export type SourceReport = {
  readonly peer: PeerId;
  blocks: number;
  bytes: number;
  transport?: BulkChannel["transport"];
  /** Requested blocks that it does not have, or whose copy is damaged. */
  absent: number;
  damaged: number;
  /** Why it was dropped: `CORRUPT` (wrong block), `TIMEOUT`, `UNREACHABLE`, `REFUSED`, `OVERLOADED` or `BAD_FORMAT`. */
  failure?: { readonly code: ErrorCode; readonly message: string };
};

export type FetchReport = FetchProgress & { readonly sources: readonly SourceReport[] };

/** A failed fetch, with what each peer did. */
export class FetchError extends CoterieError {
  readonly sources: readonly SourceReport[];

  constructor(code: ErrorCode, message: string, sources: readonly SourceReport[], cause?: unknown) {
    super(code, message, cause === undefined ? {} : { cause });
    this.sources = sources;
  }
}

/** After these errors a peer is not asked again. */
const permanentErrorCodes: ReadonlySet<ErrorCode> = new Set(["CORRUPT", "BAD_FORMAT", "REFUSED"]);

/** The wrong blocks that one fetch reports to their senders, and how long it waits for that. A retry reports further ones. */
const refusalsMax = 32;
const refusalMs = 2_000;

type RunDeps = FetcherDeps & { onRefused(peer: PeerId, cid: CID): void };

export class Fetcher {
  readonly #deps: FetcherDeps;
  readonly #channels = new ChannelQueues();

  constructor(deps: FetcherDeps) {
    this.#deps = deps;
  }

  /**
   * Resolves when all blocks are in the store and flushed. Throws a `FetchError` with the code of the signal's reason or of
   * the store's error; `NOT_FOUND` if no peer has a block, or the common error code of all peers if there is one;
   * `BAD_BLOCK`, `TOO_LARGE` or `UNSUPPORTED_TYPE` for an invalid DAG.
   */
  async fetch(roots: CID | readonly CID[], options: FetchOptions): Promise<FetchReport> {
    const { clock } = this.#deps;
    const blocks = options.into ?? this.#deps.blocks;
    const refusals: Promise<unknown>[] = [];
    const onRefused = (peer: PeerId, cid: CID): void => {
      if (refusals.length < refusalsMax) refusals.push(this.#askAgain(peer, cid, options.signal));
    };
    const deps = { ...this.#deps, blocks, onRefused };
    const run = new FetchRun([roots].flat(), options, deps, this.#channels);
    try {
      await run.untilOver();
    } finally {
      if (refusals.length > 0) await settledWithin(clock, refusalMs, Promise.all(refusals));
    }
    await blocks.flush();
    return run.report();
  }

  /** Never rejects. The answer does not matter, since the block has gone to other sources. */
  #askAgain(peer: PeerId, cid: CID, signal: AbortSignal): Promise<unknown> {
    const options: FetchOptions = {
      signal,
      sources: [peer],
      links: () => [],
      transport: "libp2p",
      forgivesWrongBlocks: true,
    };
    const deps = { ...this.#deps, blocks: discardingBlocks, onRefused: () => undefined };
    return Promise.allSettled([new FetchRun([cid], options, deps, this.#channels).untilOver()]);
  }
}

/** Lets fetches wait for one another, because a provider refuses a peer's channels over its limit. */
class ChannelQueues {
  readonly #queues = new Map<PeerId, PQueue>();

  /** Resolves or rejects with the task, or rejects if the signal is aborted before the task begins. */
  async run(peer: PeerId, signal: AbortSignal, task: () => Promise<void>): Promise<void> {
    const queue = this.#queues.getOrInsertComputed(
      peer,
      () => new PQueue({ concurrency: transferLimits.fetchesPerPeerMax }),
    );
    let running: Promise<void> | undefined;
    try {
      await queue.add(() => (running = task()), { signal });
    } finally {
      await running; // the queue does not wait for it after an abort
      if (queue.size + queue.pending === 0) this.#queues.delete(peer);
    }
  }
}

class FetchRun {
  readonly #options: FetchOptions;
  readonly #deps: RunDeps;
  readonly #channels: ChannelQueues;
  readonly #session: FetchSession;
  readonly #reports = new Map<PeerId, SourceReport>();
  readonly #active = new Map<PeerId, Promise<void>>();
  #isFindingSources = true;

  constructor(
    roots: readonly CID[],
    options: FetchOptions,
    deps: RunDeps,
    channels: ChannelQueues,
  ) {
    this.#options = options;
    this.#deps = deps;
    this.#channels = channels;
    this.#session = new FetchSession(roots, {
      ...deps,
      ...(options.links === undefined ? {} : { links: options.links }),
      onProgress: options.onProgress ?? (() => undefined),
    });
  }

  report(): FetchReport {
    return { ...this.#session.progress, sources: [...this.#reports.values()] };
  }

  async untilOver(): Promise<void> {
    const { signal } = this.#options;
    const session = this.#session;
    const onAbort = (): void => session.fail(abortError(signal));
    using _ = addAbortListener(signal, onAbort);
    if (signal.aborted) onAbort();
    // no peer is asked if all blocks are here
    while (!this.#isOver && !session.hasWork()) await session.changed();
    if (!this.#isOver) void this.#askSources();
    while (!this.#isOver) {
      this.#checkAvailability();
      await session.changed();
    }
    if (this.#options.failsLast && session.skipped) session.fail(noMemberHas(session.skipped));
    if (session.signal.aborted) throw this.#failure(toCoterieError(session.signal.reason));
    session.fail(new CoterieError("ABORTED", "the fetch is complete"));
    await Promise.all(this.#active.values());
  }

  get #isOver(): boolean {
    return this.#session.isDone || this.#session.signal.aborted;
  }

  /** Fails the fetch if no remaining peer has a missing block. */
  #checkAvailability(): void {
    if (this.#isFindingSources) return;
    const peers = [...this.#active.keys()];
    if (peers.length === 0) this.#session.hasWork();
    const { skipsUnavailable, failsLast } = this.#options;
    const skips = (skipsUnavailable || failsLast) && peers.length > 0;
    if (skips && this.#session.unavailableCid(peers)) this.#session.skipUnavailable(peers);
    const cid = this.#session.unavailableCid(peers);
    if (cid !== undefined) this.#session.fail(noMemberHas(cid));
  }

  /** Sources stay until the end, so one more is needed if all of them lack a block. */
  get #hasEnoughSources(): boolean {
    const peers = [...this.#active.keys()];
    return peers.length >= transferLimits.fetchSourcesMax && !this.#session.unavailableCid(peers);
  }

  /** True if the sources that have not failed may still have every block. */
  get #maySourcesSuffice(): boolean {
    const peers = [...this.#active.keys()].filter((peer) => !this.#reports.get(peer)?.failure);
    return peers.length > 0 && !this.#session.unavailableCid(peers);
  }

  async *#sources(): AsyncGenerator<PeerId> {
    const { clock } = this.#deps;
    const { sources, moreSources } = this.#options;
    const searchAtMs = clock.monotonicMs() + transferLimits.holdersFirstMs;
    yield* sources;
    if (moreSources === undefined) return;
    while (!this.#isOver && this.#maySourcesSuffice && clock.monotonicMs() < searchAtMs)
      await this.#session.changed();
    if (!this.#isOver) yield* moreSources;
  }

  /** Asks each source once. */
  async #askSources(): Promise<void> {
    const { signal } = this.#session;
    try {
      for await (const peer of this.#sources()) {
        if (this.#reports.has(peer)) continue;
        while (this.#hasEnoughSources && !signal.aborted) {
          await this.#session.changed();
        }
        if (signal.aborted) return;
        this.#reports.set(peer, { peer, blocks: 0, bytes: 0, absent: 0, damaged: 0 });
        this.#active.set(peer, this.#fetchFrom(peer));
      }
    } catch (error) {
      const { message } = toCoterieError(error);
      this.#deps.log.debug("could not find more sources", { reason: message });
    } finally {
      this.#isFindingSources = false;
      this.#session.notifyWaiters();
    }
  }

  /** Resolves when the peer has nothing more to contribute, or has failed too often. */
  async #fetchFrom(peer: PeerId): Promise<void> {
    const session = this.#session;
    const { signal } = session;
    const report = this.#reports.get(peer)!;
    let pauseMs: number = transferLimits.fetchRetryMs;
    for (let tries = 1; tries <= transferLimits.fetchTriesMax && !signal.aborted; tries++) {
      const before = report.blocks;
      try {
        await this.#channels.run(peer, signal, () => this.#connect(peer, report));
        break;
      } catch (error) {
        if (signal.aborted || session.isDone) break;
        const { code, message } = toCoterieError(error);
        report.failure = { code, message };
        this.#deps.metrics.count("files.holders_failed");
        session.notifyWaiters();
        if (permanentErrorCodes.has(code)) break;
      }
      if (report.blocks > before) [tries, pauseMs] = [1, transferLimits.fetchRetryMs];
      if (tries === transferLimits.fetchTriesMax) break;
      await this.#deps.clock.sleep(pauseMs, signal).catch(() => undefined); // checked by the loop
      pauseMs *= 2;
    }
    this.#active.delete(peer);
    session.notifyWaiters();
  }

  async #connect(peer: PeerId, report: SourceReport): Promise<void> {
    const { bulk, clock, purpose = blocksProtocol } = this.#deps;
    const session = this.#session;
    const { signal } = session;
    const channel = await bulk.open(peer, purpose, signal, this.#options.transport);
    report.transport = channel.transport;
    const peerSession = new PeerSession<Want>(channel, clock, session.buffers);
    using _ = addAbortListener(signal, () =>
      session.dropPeer(peerSession, toCoterieError(signal.reason)),
    );
    session.addPeer(peerSession);
    try {
      await this.#exchange(peerSession, report);
      if (peerSession.pending.length > 0) {
        throw new CoterieError("ABORTED", "other peers have sent the requested blocks");
      }
      await peerSession.end();
      session.finishPeer(peerSession);
    } catch (error) {
      session.dropPeer(peerSession, toCoterieError(error));
      throw error;
    }
  }

  /** Sends wants and reads answers. Large blocks may be hashed on a thread while the next ones arrive. */
  async #exchange(peerSession: PeerSession<Want>, report: SourceReport): Promise<void> {
    const session = this.#session;
    const failed = new AbortController();
    const checks = new PQueue({ concurrency: transferLimits.blockChecksMax });
    const check = async (answer: BlockAnswer<Want>): Promise<void> => {
      try {
        await this.#onAnswer(answer, report);
      } catch (error) {
        failed.abort(toCoterieError(error));
        peerSession.channel.abort(toCoterieError(error));
        session.notifyWaiters();
      }
    };
    try {
      while (!session.isDone && !session.signal.aborted && !failed.signal.aborted) {
        const { freeWindow } = peerSession;
        const wants = freeWindow > 0 ? session.takeWants(peerSession, freeWindow) : [];
        if (wants.length > 0) await peerSession.sendWants(wants);
        if (peerSession.pending.length === 0) {
          await session.changed();
          continue;
        }
        const answer = await peerSession.nextAnswer();
        if (isPooled(answer.bytes)) {
          void checks.add(() => check(answer));
          await checks.onSizeLessThan(1);
        } else {
          await this.#onAnswer(answer, report);
        }
      }
    } catch (error) {
      failed.abort(error);
    }
    await checks.onIdle();
    failed.signal.throwIfAborted();
  }

  async #onAnswer({ want, header, bytes }: BlockAnswer<Want>, report: SourceReport): Promise<void> {
    const { rateLimiter, metrics } = this.#deps;
    const { peer } = report;
    const session = this.#session;
    if (header.kind !== "block") {
      report[header.kind]++;
      session.markUnavailable(want, peer);
      return;
    }
    if (want.isSettled) {
      metrics.count("files.blocks_twice");
      return;
    }
    const verified = await this.#verify(want, bytes, peer);
    if (verified === undefined) {
      metrics.count("files.blocks_wrong");
      this.#deps.onRefused(peer, want.cid);
      if (this.#options.forgivesWrongBlocks) {
        report.damaged++;
        session.markUnavailable(want, peer);
        return rateLimiter.spend(peer, header.size, session.signal);
      }
      const error = new CoterieError("CORRUPT", `it sent a wrong block for ${want.cid.toString()}`);
      // penalized once, however many of its blocks were being checked
      if (report.failure?.code !== "CORRUPT")
        this.#deps.penalize(peer, "a block that does not match its CID");
      report.failure = { code: error.code, message: error.message };
      session.markUnavailable(want, peer);
      throw error;
    }
    report.blocks++;
    report.bytes += verified.length;
    metrics.count("files.bytes_in", verified.length);
    await session.receive(want, verified);
    await rateLimiter.spend(peer, verified.length, session.signal);
  }

  /** Returns the bytes, which may be in a new buffer, or undefined if they do not match the CID. */
  async #verify(want: Want, bytes: Uint8Array, peer: PeerId): Promise<Uint8Array | undefined> {
    const { buffers } = this.#session;
    if (!isPooled(bytes)) return matchesCid(want.cid, bytes) ? bytes : undefined;
    try {
      const hashed = await this.#deps.hasher.sha256(bytes);
      buffers.adopt(hashed.bytes);
      return isDigestOf(want.cid, hashed.digest) ? hashed.bytes : undefined;
    } catch (error) {
      this.#session.returnWant(want, peer);
      throw error;
    }
  }

  #failure(reason: CoterieError): FetchError {
    const sources = [...this.#reports.values()];
    const codes = new Set(sources.map(({ failure }) => failure?.code));
    const [common] = codes;
    const isCommon = reason.code === "NOT_FOUND" && codes.size === 1 && common !== undefined;
    const problems = sources.flatMap((source) => {
      const problem = problemOf(source);
      return problem === undefined ? [] : [`; ${source.peer}: ${problem}`];
    });
    const code = isCommon ? common : reason.code;
    return new FetchError(code, `${reason.message}${problems.join("")}`, sources, reason);
  }
}

/** Why a peer did not send everything, or undefined. */
export function problemOf({ failure, damaged, absent }: SourceReport): string | undefined {
  if (failure !== undefined) return `${failure.message} (${failure.code})`;
  if (damaged > 0) return "its copy is damaged";
  return absent > 0 ? "does not have it" : undefined;
}

function noMemberHas(cid: CID): CoterieError {
  return new CoterieError("NOT_FOUND", `no member has block ${cid.toString()}`);
}

function abortError({ reason }: AbortSignal): CoterieError {
  if (reason instanceof CoterieError) return reason;
  const isTimeout = reason instanceof Error && reason.name === "TimeoutError";
  return isTimeout
    ? new CoterieError("TIMEOUT", "the blocks did not arrive in time")
    : new CoterieError("ABORTED", "the transfer was cancelled");
}
