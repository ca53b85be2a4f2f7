/**
 * One fetch of a DAG from several peers. Peers take wants from the same walk, each as many as its window allows, so that
 * faster ones take more. When no new wants are left, an idle peer gets those that a slower one has not answered for a while.
 * Wants that a peer cannot serve go to the others; one that no peer is left for is skipped, or fails the fetch.
 */
import type { CID } from "multiformats/cid";
import { toCoterieError } from "../../../core/errors.ts";
import type { Clock, PeerId } from "../../../core/ports.ts";
import { BufferPool, releasePooled } from "./buffer-pool.ts";
import { type Blocks, isLeaf } from "./cid.ts";
import { transferLimits } from "./limits.ts";
import { type LinkSelector, MissingBlocks } from "./missing-blocks.ts";
import type { PeerSession } from "./peer-session.ts";

export type Want = {
  readonly cid: CID;
  /** Peers that do not have the block, or only a damaged one. */
  readonly unavailableFrom: Set<PeerId>;
  /** Peers that were asked and have not answered yet. */
  readonly askedOf: Set<PeerId>;
  isSettled: boolean;
};

export type FetchProgress = { readonly blocks: number; readonly bytes: number };

export type FetchSessionDeps = {
  readonly blocks: Blocks;
  readonly clock: Clock;
  readonly links?: LinkSelector;
  readonly onProgress: (progress: FetchProgress) => void;
};

/** The state that all peers of one fetch share. */
export class FetchSession {
  /** Memory of large leaves until they are stored. */
  readonly buffers = new BufferPool();
  readonly #clock: Clock;
  readonly #missing: MissingBlocks;
  readonly #received: ReceivedBlocks;
  readonly #stopping = new AbortController();
  readonly #sessions = new Map<PeerId, PeerSession<Want>>();
  /** Wants that a peer could not serve, for the others. */
  readonly #returned: Want[] = [];
  #waiting: (() => void)[] = [];
  #blocks = 0;
  #bytes = 0;
  /** @internal The first block that `skipUnavailable` has given up. */
  skipped: CID | undefined;

  constructor(roots: readonly CID[], { blocks, clock, links, onProgress }: FetchSessionDeps) {
    this.#clock = clock;
    this.#missing = new MissingBlocks(roots, {
      blocks,
      ...(links === undefined ? {} : { links }),
      signal: this.#stopping.signal,
      onRead: (error) => (error === undefined ? this.notifyWaiters() : this.fail(error)),
    });
    this.#received = new ReceivedBlocks(
      blocks,
      (batch) => {
        for (const { cid, bytes } of batch) {
          this.#missing.stored(cid);
          this.#blocks++;
          this.#bytes += bytes.length;
          // the links of a node may still be read from its bytes
          if (isLeaf(cid)) releasePooled(bytes);
        }
        onProgress({ blocks: this.#blocks, bytes: this.#bytes });
        this.notifyWaiters();
      },
      (error) => this.fail(error),
    );
  }

  /** Aborts when the fetch is over; the reason is the error if it failed. */
  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  get progress(): FetchProgress {
    return { blocks: this.#blocks, bytes: this.#bytes };
  }

  get isDone(): boolean {
    return this.#missing.isDone && this.#returned.length === 0;
  }

  fail(error: unknown): void {
    this.#stopping.abort(toCoterieError(error));
    this.notifyWaiters();
  }

  /** True if there is a block to request. Also finds the first one before any peer is connected. */
  hasWork(): boolean {
    if (this.#returned.length > 0) return true;
    try {
      const want = this.#takeNew();
      if (want !== undefined) this.#returned.push(want);
    } catch (error) {
      this.fail(error);
    }
    return this.#returned.length > 0;
  }

  /** Resolves at the next change, after `blockStealMs` at the latest, and at once if the fetch is over. */
  async changed(): Promise<void> {
    if (this.isDone || this.signal.aborted) return;
    await new Promise<void>((resolve) => {
      const cancel = this.#clock.after(transferLimits.blockStealMs, resolve);
      this.#waiting.push(() => {
        cancel();
        resolve();
      });
    });
  }

  addPeer(session: PeerSession<Want>): void {
    this.#sessions.set(session.channel.peer, session);
  }

  /** The peer has answered everything, and nothing more is needed from it. */
  finishPeer(session: PeerSession<Want>): void {
    this.#sessions.delete(session.channel.peer);
  }

  /** Ends the session with a peer and returns its unanswered wants to the others. */
  dropPeer(session: PeerSession<Want>, reason: Error): void {
    const { peer } = session.channel;
    this.#sessions.delete(peer);
    for (const want of session.abandon(reason)) this.returnWant(want, peer);
    this.notifyWaiters();
  }

  /** The next wants for this peer: at most `max`, none if there is nothing to request from it now. */
  takeWants(session: PeerSession<Want>, max: number): Want[] {
    const { peer } = session.channel;
    const wants: Want[] = [];
    try {
      while (wants.length < max) {
        const want = this.#takeReturned(peer) ?? this.#takeNew();
        if (want === undefined) break;
        wants.push(want);
      }
    } catch (error) {
      this.fail(error);
    }
    const isIdle = wants.length === 0 && session.pending.length === 0;
    const taken = isIdle ? this.#steal(peer, max) : wants;
    for (const want of taken) want.askedOf.add(peer);
    return taken;
  }

  /** Takes a verified block. Resolves when more may be received. */
  async receive(want: Want, bytes: Uint8Array): Promise<void> {
    if (want.isSettled) return; // another peer was faster
    want.isSettled = true;
    try {
      this.#missing.received(want.cid, bytes);
    } catch (error) {
      this.fail(error);
      return;
    }
    const accepted = this.#received.add({ cid: want.cid, bytes });
    this.notifyWaiters();
    await accepted;
  }

  /** The peer cannot serve the want. */
  markUnavailable(want: Want, peer: PeerId): void {
    want.unavailableFrom.add(peer);
    this.returnWant(want, peer);
    this.notifyWaiters();
  }

  /** A block that none of these peers can serve. */
  unavailableCid(peers: readonly PeerId[]): CID | undefined {
    return this.#returned.find(({ unavailableFrom }) =>
      peers.every((peer) => unavailableFrom.has(peer)),
    )?.cid;
  }

  /** Skips the blocks that none of these peers can serve. */
  skipUnavailable(peers: readonly PeerId[]): void {
    for (const want of this.#returned.splice(0)) {
      if (peers.every((peer) => want.unavailableFrom.has(peer))) {
        this.#missing.skip(want.cid);
        this.skipped ??= want.cid;
      } else {
        this.#returned.push(want);
      }
    }
    this.notifyWaiters();
  }

  /** The peer will not answer the want any more, or its answer was lost. */
  returnWant(want: Want, peer: PeerId): void {
    want.askedOf.delete(peer);
    if (!want.isSettled && want.askedOf.size === 0) this.#returned.push(want);
  }

  #takeReturned(peer: PeerId): Want | undefined {
    const index = this.#returned.findIndex(({ unavailableFrom }) => !unavailableFrom.has(peer));
    return index === -1 ? undefined : this.#returned.splice(index, 1)[0];
  }

  /** Undefined while many wants wait for other peers: a peer that has nothing must not run ahead through the DAG. */
  #takeNew(): Want | undefined {
    if (this.#returned.length >= transferLimits.blockWantsQueuedMax) return undefined;
    const cid = this.#missing.take();
    return cid && { cid, unavailableFrom: new Set(), askedOf: new Set(), isSettled: false };
  }

  /** Requests again what a slow peer has not answered for a while: the later half of the longest queue. */
  #steal(peer: PeerId, max: number): Want[] {
    const before = this.#clock.monotonicMs() - transferLimits.blockStealMs;
    const overdue = [...this.#sessions.values()].map(({ pending }) =>
      pending.flatMap(({ want, askedAtMs }) =>
        askedAtMs <= before &&
        want.askedOf.size < 2 &&
        !want.unavailableFrom.has(peer) &&
        !want.isSettled
          ? [want]
          : [],
      ),
    );
    const longest = overdue.toSorted((a, b) => b.length - a.length)[0] ?? [];
    return longest.slice(-Math.min(max, Math.ceil(longest.length / 2)));
  }

  notifyWaiters(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}

type VerifiedBlock = { readonly cid: CID; readonly bytes: Uint8Array };

/** Writes received blocks to the store in batches, one after the other, with a limited number of bytes waiting. */
class ReceivedBlocks {
  readonly #blocks: Blocks;
  readonly #onStored: (batch: readonly VerifiedBlock[]) => void;
  readonly #onFailed: (error: unknown) => void;
  readonly #waiting: VerifiedBlock[] = [];
  #waitingBytes = 0;
  #isWriting = false;
  #waitingForSpace: (() => void)[] = [];

  constructor(
    blocks: Blocks,
    onStored: (batch: readonly VerifiedBlock[]) => void,
    onFailed: (error: unknown) => void,
  ) {
    this.#blocks = blocks;
    this.#onStored = onStored;
    this.#onFailed = onFailed;
  }

  /** Resolves when more may be added, or when writing has failed. */
  async add(block: VerifiedBlock): Promise<void> {
    this.#waiting.push(block);
    this.#waitingBytes += block.bytes.length;
    if (!this.#isWriting) void this.#write();
    while (this.#waitingBytes > transferLimits.blockIntakeBytesMax) {
      await new Promise<void>((resolve) => this.#waitingForSpace.push(resolve));
    }
  }

  async #write(): Promise<void> {
    this.#isWriting = true;
    try {
      while (this.#waiting.length > 0) {
        const batch = this.#nextBatch();
        await this.#blocks.putMany(batch);
        this.#waitingBytes -= bytesOf(batch);
        this.#notifyWaiters();
        this.#onStored(batch);
      }
    } catch (error) {
      this.#waiting.length = 0;
      this.#waitingBytes = 0;
      this.#onFailed(error);
      this.#notifyWaiters();
    } finally {
      this.#isWriting = false;
    }
  }

  #nextBatch(): VerifiedBlock[] {
    let bytes = 0;
    const count = this.#waiting.findIndex((block) => {
      bytes += block.bytes.length;
      return bytes > transferLimits.blockIntakeBatchBytes;
    });
    return this.#waiting.splice(0, count === -1 ? this.#waiting.length : Math.max(1, count));
  }

  #notifyWaiters(): void {
    for (const resolve of this.#waitingForSpace.splice(0)) resolve();
  }
}

function bytesOf(batch: readonly VerifiedBlock[]): number {
  return batch.reduce((sum, { bytes }) => sum + bytes.length, 0);
}
