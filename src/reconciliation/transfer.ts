/**
 * Transfer of entries within a session, as bundles in `data` frames.
 *
 * - Sending: `sendEntries` and `sendSnapshot` produce bundles in slices, so that no input takes long.
 * - Framing: small bundles share a frame; a large one continues in the next.
 * - Receiving: `ReceivedEntries` accepts only what was requested. Each transfer opens a window of bytes; data outside of it is a
 *   protocol error. Bundles wait, within the window, until there is time to ingest them.
 */
import { badFormat, concatBytes } from "../core/codec.ts";
import type { SlicedWork } from "../core/concurrency.ts";
import { CoterieError, protocolError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import type { Bound, IngestResult, PeerId, Replica, SyncItem } from "../core/ports.ts";
import type { Sieve } from "../state/acceptance.ts";
import { untrustedReason } from "../state/untrusted-writes.ts";
import type { VerifiedBundle } from "../state/format/bundle.ts";
import { digestOf } from "./digests.ts";
import type { Frame } from "./frames.ts";
import { syncLimits } from "./limits.ts";
import { laterBound } from "./negentropy.ts";
import { endBound } from "../state/storage/tables.ts";
import type { Session, SessionContext } from "./session.ts";
import { stateLimits } from "../state/limits.ts";

/** About 10 ms of reading and encoding, whether the entries share headers or not. */
const sendSliceBytes = 64 * 1024;
const sendSliceItems = 256;

/**
 * Sends entries until all are handled or the window is full. Returns how many were handled, including those that are not
 * here any more.
 */
export function* sendEntries(
  { replica, countEntries }: SessionContext,
  session: Session,
  shard: string,
  items: readonly SyncItem[],
): SlicedWork<number> {
  let handled = 0;
  let remainingBytes = syncLimits.syncWindowBytes;
  while (handled < items.length && remainingBytes > 0) {
    if (handled > 0) yield;
    const slice = items.slice(handled, handled + sendSliceItems);
    const bytesMax = Math.min(sendSliceBytes, remainingBytes);
    const { bundles, sent } = replica.bundles(shard, slice, bytesMax, session.refusals);
    if (sent === 0) break;
    handled += sent;
    session.sent += sumOf(bundles, countEntries);
    if (bundles.length > 0) noteOldest(session, slice.slice(0, sent));
    remainingBytes -= sendBundles(session, bundles);
  }
  return handled;
}

/** Responds to `stream`: sends entries in order until the window is full, then `end`. */
export function* sendSnapshot(
  { replica, cursors, countEntries }: SessionContext,
  session: Session,
  { shard, from, windowBytes }: Extract<Frame, { kind: "stream" }>,
): SlicedWork<void> {
  let position = laterBound(session.lower, from);
  let remainingBytes = windowBytes;
  for (;;) {
    const bytesMax = Math.min(sendSliceBytes, remainingBytes);
    const { bundles, next } = replica.stream(shard, position, endBound, bytesMax, session.refusals);
    session.sent += sumOf(bundles, countEntries);
    if (bundles.length > 0) noteOldest(session, [next ?? endBound]);
    remainingBytes -= sendBundles(session, bundles);
    if (next === undefined || remainingBytes <= 0) {
      const digest = digestOf(replica, shard, session.lower);
      cursors.setServing(session.peer, shard, next !== undefined);
      session.send({ kind: "end", shard, digest, handled: 0, next });
      return;
    }
    position = next;
    yield;
  }
}

function noteOldest(session: Session, sent: readonly Bound[]): void {
  for (const { ts } of sent) if (ts > session.oldestSentTs) session.oldestSentTs = ts;
}

function sumOf(bundles: readonly Uint8Array[], measure: (bundle: Uint8Array) => number): number {
  return bundles.reduce((sum, bundle) => sum + measure(bundle), 0);
}

/** Returns the size of the bundles in bytes. */
function sendBundles(session: Session, bundles: readonly Uint8Array[]): number {
  for (const frame of bundlesToFrames(bundles)) session.send(frame);
  return sumOf(bundles, ({ length }) => length);
}

type DataFrame = Extract<Frame, { kind: "data" }>;

/** Frame kind and flags, and the longest length prefix of a part. */
const dataHeaderBytes = 2;
const lengthBytesMax = 3;

export function bundlesToFrames(bundles: readonly Uint8Array[]): DataFrame[] {
  const frames: DataFrame[] = [];
  let parts: Uint8Array[] = [];
  let freeBytes = limits.syncFrameBytesMax - dataHeaderBytes;
  const flush = (more: boolean): void => {
    if (parts.length > 0) frames.push({ kind: "data", parts, more });
    parts = [];
    freeBytes = limits.syncFrameBytesMax - dataHeaderBytes;
  };
  for (const bundle of bundles) {
    const fits = bundle.length + lengthBytesMax <= freeBytes;
    if (!fits || parts.length === syncLimits.syncBundlesPerFrameMax) flush(false);
    let rest = bundle;
    while (rest.length + lengthBytesMax > freeBytes) {
      parts.push(rest.subarray(0, freeBytes - lengthBytesMax));
      rest = rest.subarray(freeBytes - lengthBytesMax);
      flush(true);
    }
    parts.push(rest);
    freeBytes -= rest.length + lengthBytesMax;
  }
  flush(false);
  return frames;
}

/** Reassembles bundles from `data` frames. */
export class BundleAssembler {
  #parts: Uint8Array[] = [];
  #bytes = 0;

  /** True between bundles. */
  get idle(): boolean {
    return this.#parts.length === 0;
  }

  /** Returns the bundles that this frame completes. Throws `TOO_LARGE` over `limits.syncBundleBytesMax`. */
  add(frame: DataFrame): Uint8Array[] {
    const bundles: Uint8Array[] = [];
    for (const [index, part] of frame.parts.entries()) {
      this.#parts.push(part);
      this.#bytes += part.length;
      if (this.#bytes > limits.syncBundleBytesMax) {
        throw new CoterieError("TOO_LARGE", "bundle too large");
      }
      if (frame.more && index === frame.parts.length - 1) break;
      bundles.push(this.#parts.length === 1 ? part : concatBytes(...this.#parts));
      this.#parts = [];
      this.#bytes = 0;
    }
    return bundles;
  }
}

/** Entries of one transfer by result, as in `IngestResult`. */
export type IngestCounts = { applied: number; known: number; quarantined: number; refused: number };

/** About 15 ms of verifying and writing, whether the bundles are small, have many entries, or are large. */
/** Verifying a signature takes about 0.2 ms. */
const ingestSliceBundles = 32;
const ingestSliceEntries = 1_024;
const ingestSliceBytes = 256 * 1024;

/** The replica of the public state also takes a sieve, and may stop early; see `State.ingestSifted`. */
type SiftingReplica = {
  ingestAll(
    ...words: [...Parameters<Replica["ingestAll"]>, sieve?: Sieve, replacedBytesMax?: number]
  ): readonly IngestResult[];
};

export class ReceivedEntries {
  readonly #replica: SiftingReplica;
  readonly #countEntries: (bundle: Uint8Array) => number;
  readonly #peer: PeerId;
  readonly #assembler = new BundleAssembler();
  #pending: Uint8Array[] = [];
  #windowBytes = 0;
  #counts = zeroCounts();
  /** Entries that changed the local state since the session started. */
  applied = 0;
  /** Holds back the entries that were deleted long ago; see obsolete-entries.ts. */
  sieve: Sieve | undefined;
  hasHeldBack = false;
  /** True if the current window, or else the last one, had entries that their untrusted author may not write. */
  hasUntrusted = false;

  constructor(replica: Replica, countEntries: (bundle: Uint8Array) => number, peer: PeerId) {
    this.#replica = replica;
    this.#countEntries = countEntries;
    this.#peer = peer;
  }

  /** Starts a transfer. The sender may exceed the window by one bundle; a window of 0 allows nothing. */
  openWindow(windowBytes: number): void {
    this.hasUntrusted = false;
    this.#windowBytes = windowBytes === 0 ? 0 : windowBytes + limits.syncBundleBytesMax;
    this.#counts = zeroCounts();
  }

  /** Ends a transfer after everything is ingested. */
  closeWindow(): IngestCounts {
    if (!this.#assembler.idle) protocolError("an incomplete bundle");
    this.#windowBytes = 0;
    return this.#counts;
  }

  receive(frame: DataFrame): void {
    for (const part of frame.parts) this.#windowBytes -= part.length;
    if (this.#windowBytes < 0) protocolError("data that was not requested");
    for (const bundle of this.#assembler.add(frame)) this.#pending.push(bundle);
  }

  get hasWork(): boolean {
    return this.#pending.length > 0;
  }

  /** Ingests at least one bundle, and more while the slice is small. */
  ingestSlice(nowMs: number): void {
    let [count, entries, bytes] = [0, 0, 0];
    for (const bundle of this.#pending) {
      entries += this.#countEntries(bundle);
      bytes += bundle.length;
      const fits =
        count < ingestSliceBundles && entries <= ingestSliceEntries && bytes <= ingestSliceBytes;
      if (!fits && count > 0) break;
      count++;
    }
    const results = this.#replica.ingestAll(
      this.#pending.slice(0, count),
      this.#peer,
      nowMs,
      (bundle) => this.#sift(bundle),
      stateLimits.replacedBytesMax.transaction,
    );
    this.#pending = this.#pending.slice(results.length);
    for (const result of results) this.#count(result);
  }

  #sift(bundle: VerifiedBundle): VerifiedBundle["entries"] {
    const entries = this.sieve?.(bundle) ?? bundle.entries;
    if (entries.length < bundle.entries.length) this.hasHeldBack = true;
    return entries;
  }

  #count(result: IngestResult): void {
    if (result.invalid) badFormat(`invalid bundle: ${result.reason ?? "no reason given"}`);
    this.applied += result.applied;
    this.#counts.applied += result.applied;
    this.#counts.known += result.known;
    this.#counts.quarantined += result.quarantined;
    this.#counts.refused += result.refused;
    if (result.reason === untrustedReason) this.hasUntrusted = true;
  }
}

function zeroCounts(): IngestCounts {
  return { applied: 0, known: 0, quarantined: 0, refused: 0 };
}
