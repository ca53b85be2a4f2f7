/**
 * Serves blocks to other members. Answers wants in order and reads the next group from disk while one is being sent. The
 * number of channels is limited per peer and in total, and each channel reads ahead a limited number of bytes.
 *
 * Blocks are not hashed before they are sent, since the receiver does that. It asks again for one that is wrong, which is then checked.
 */
import { crc32 } from "node:zlib";
import type { CID } from "multiformats/cid";
import QuickLRU from "quick-lru";
import { concatBytes } from "../../../core/codec.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type {
  BulkChannel,
  BulkHandler,
  Clock,
  Log,
  Machine,
  Metrics,
  PeerId,
  RateLimiter,
} from "../../../core/ports.ts";
import { TokenBuckets } from "../../../core/token-bucket.ts";
import type { Blocks } from "./cid.ts";
import { transferLimits } from "./limits.ts";
import {
  type AnswerKind,
  ByteReader,
  decodeWants,
  encodeGroupHeader,
  wantHeaderBytes,
  wantsLength,
} from "./frames.ts";

export type BlockServerDeps = {
  readonly blocks: Blocks;
  /** Throws if the peer may not read. Called before each group of blocks, so that a transfer ends with the access. */
  readonly authorize?: (peer: PeerId) => void;
  readonly rateLimiter: RateLimiter;
  readonly clock: Clock;
  readonly machine: Machine;
  readonly log: Log;
  readonly metrics: Metrics;
};

type LoadedAnswer = { readonly kind: AnswerKind; readonly bytes: Uint8Array };

/** Checksums of peers and CIDs. A collision only costs a needless check. */
type RecentWants = QuickLRU<number, true>;

/** Several times as many as a receiver can have pending. */
const recentWantsMax = 4_096;
const noBytes = new Uint8Array(0);
/** Smaller pieces are joined for one write. */
const pieceBytes = 64 * 1024;

export class BlockServer implements BulkHandler {
  readonly channelsMax = transferLimits.blockChannelsMax;
  readonly channelsPerPeerMax = transferLimits.blockChannelsPerPeerMax;
  readonly #deps: BlockServerDeps;
  #open = 0;
  readonly #absentWants = new TokenBuckets({
    burst: transferLimits.absentWantsBurst,
    perSecond: transferLimits.absentWantsPerSecond,
  });
  readonly #recentWants: RecentWants = new QuickLRU({ maxSize: recentWantsMax });

  constructor(deps: BlockServerDeps) {
    this.#deps = deps;
  }

  get isOpen(): boolean {
    return !this.#deps.machine.isMetered;
  }

  /** The number of open channels. Each ends with its transfer. */
  get open(): number {
    return this.#open;
  }

  handle(channel: BulkChannel): void {
    const { peer } = channel;
    this.#open++;
    channel.onClose(() => void this.#open--);
    new ServedChannel(channel, this.#deps, this.#absentWants, this.#recentWants)
      .run()
      .catch((error: unknown) => {
        const failure = toCoterieError(error);
        this.#deps.log.debug("a transfer failed", { peer, reason: failure.message });
        channel.abort(failure);
      });
  }
}

/** One channel. */
class ServedChannel {
  readonly #channel: BulkChannel;
  readonly #deps: BlockServerDeps;
  readonly #absentWants: TokenBuckets;
  readonly #recentWants: RecentWants;
  readonly #reader: ByteReader;
  readonly #closed = new AbortController();
  readonly #wants: CID[] = [];
  #hasEnded = false;
  readonly #breathe: () => Promise<void>;
  #meanBytes = transferLimits.blockGroupBytes / 4;
  #activeAtMs: number;
  #wake: (() => void)[] = [];

  constructor(
    channel: BulkChannel,
    deps: BlockServerDeps,
    absentWants: TokenBuckets,
    recentWants: RecentWants,
  ) {
    this.#channel = channel;
    this.#deps = deps;
    this.#absentWants = absentWants;
    this.#recentWants = recentWants;
    this.#reader = new ByteReader(channel, deps.clock);
    this.#breathe = createYielder(deps.clock);
    this.#activeAtMs = deps.clock.monotonicMs();
    channel.onClose(() =>
      this.#closed.abort(new CoterieError("UNREACHABLE", "the channel was closed")),
    );
  }

  /** Resolves when all wants are answered and the client has closed its side. */
  async run(): Promise<void> {
    const cancel = this.#watch();
    try {
      await Promise.all([this.#listen(), this.#answer()]);
      await this.#channel.end();
    } finally {
      cancel();
      this.#closed.abort(new CoterieError("ABORTED", "the transfer has ended"));
      this.#notify();
    }
  }

  async #listen(): Promise<void> {
    try {
      for (;;) {
        const header = await this.#reader.takeUnlessEnded(wantHeaderBytes);
        if (header === undefined) return;
        const wants = decodeWants(await this.#reader.take(wantsLength(header)));
        this.#markActive();
        for (const want of wants) this.#wants.push(want);
        this.#notify();
        while (
          this.#wants.length >= transferLimits.blockWantsQueuedMax &&
          !this.#closed.signal.aborted
        ) {
          await this.#changed();
        }
      }
    } finally {
      this.#hasEnded = true;
      this.#notify();
    }
  }

  async #answer(): Promise<void> {
    let next = this.#read();
    for (;;) {
      const group = await next;
      if (group.length > 0) {
        next = this.#read();
        next.catch(() => undefined); // awaited after sending, which may fail first
        await this.#send(group);
      } else {
        if (this.#wants.length === 0) {
          if (this.#hasEnded) return;
          await this.#changed();
        }
        next = this.#read();
      }
    }
  }

  /** Reads the next answers, about `blockGroupBytes` of them; none if there are no wants. */
  async #read(): Promise<LoadedAnswer[]> {
    const fitting = Math.floor(transferLimits.blockGroupBytes / this.#meanBytes);
    const count = Math.min(Math.max(fitting, 1), transferLimits.blockGroupMax);
    const group = await Promise.all(this.#wants.splice(0, count).map((cid) => this.#get(cid)));
    this.#notify();
    for (const { bytes } of group) this.#meanBytes += (bytes.length + 1 - this.#meanBytes) / 8;
    return group;
  }

  async #get(cid: CID): Promise<LoadedAnswer> {
    const { blocks, metrics, log } = this.#deps;
    try {
      if (this.#isRepeat(cid)) await blocks.isIntact?.(cid);
      const bytes = await blocks.get(cid, this.#closed.signal);
      if (bytes !== undefined) return { kind: "block", bytes };
      metrics.count("files.wants_absent");
      return { kind: "absent", bytes: noBytes };
    } catch (error) {
      const { code, message } = toCoterieError(error);
      if (this.#closed.signal.aborted) throw error;
      metrics.count("files.wants_damaged");
      log.warn("could not read a block for a peer", {
        cid: cid.toString(),
        code,
        reason: message,
      });
      return { kind: "damaged", bytes: noBytes };
    }
  }

  #isRepeat(cid: CID): boolean {
    const want = crc32(cid.bytes, crc32(this.#channel.peer)) | 0;
    const isRepeat = this.#recentWants.has(want);
    this.#recentWants.set(want, true);
    return isRepeat;
  }

  async #send(group: readonly LoadedAnswer[]): Promise<void> {
    const { rateLimiter, clock, metrics } = this.#deps;
    const absent = group.filter(({ kind }) => kind === "absent").length;
    const waitMs = this.#absentWants.borrow(this.#channel.peer, clock.monotonicMs(), absent);
    if (waitMs > 0) await clock.sleep(waitMs, this.#closed.signal);
    else if (absent > 0) await this.#breathe(); // nothing else here waits for the disk
    const total = group.reduce((sum, { bytes }) => sum + bytes.length, 0);
    await rateLimiter.spend(this.#channel.peer, total, this.#closed.signal);
    this.#deps.authorize?.(this.#channel.peer);
    const headers = group.map(({ kind, bytes }) => ({ kind, size: bytes.length }));
    for (const piece of joinSmallPieces([
      encodeGroupHeader(headers),
      ...group.map(({ bytes }) => bytes),
    ])) {
      this.#markActive();
      await this.#channel.write(piece);
    }
    this.#markActive();
    metrics.count("files.bytes_out", total);
  }

  #markActive(): void {
    this.#activeAtMs = this.#deps.clock.monotonicMs();
  }

  /** Closes the channel if the client requests and reads nothing for `blockIdleMs`. */
  #watch(): () => void {
    const { clock } = this.#deps;
    const look = (): void => {
      const idleMs = clock.monotonicMs() - this.#activeAtMs;
      if (idleMs > transferLimits.blockIdleMs) {
        this.#channel.abort(new CoterieError("TIMEOUT", "the channel was idle for too long"));
      } else {
        cancel = clock.after(transferLimits.blockIdleMs / 4, look);
      }
    };
    let cancel = clock.after(transferLimits.blockIdleMs / 4, look);
    return () => cancel();
  }

  async #changed(): Promise<void> {
    await new Promise<void>((resolve) => this.#wake.push(resolve));
  }

  #notify(): void {
    for (const resolve of this.#wake.splice(0)) resolve();
  }
}

/** Joins neighbouring small pieces. */
function joinSmallPieces(parts: readonly Uint8Array[]): Uint8Array[] {
  const out: Uint8Array[] = [];
  let small: Uint8Array[] = [];
  let smallBytes = 0;
  const flush = (): void => {
    if (small.length > 0) out.push(small.length === 1 ? small[0]! : concatBytes(...small));
    small = [];
    smallBytes = 0;
  };
  for (const part of parts) {
    if (part.length >= pieceBytes) {
      flush();
      out.push(part);
      continue;
    }
    if (part.length > 0) small.push(part);
    smallBytes += part.length;
    if (smallBytes >= pieceBytes * 4) flush();
  }
  flush();
  return out;
}
