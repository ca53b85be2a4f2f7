/**
 * Reconciles one shard with the responder, in rounds. Each round is a Negentropy message and its response, then a
 * transfer of the entries that either side lacks in the ranges that were listed by ids. The next message is made only after
 * that, from the state as it is then.
 *
 * A transfer takes one round trip for both directions: the initiator sends its bundles as `data` and then `want` with the
 * ids that it needs; the responder sends its bundles and then `end`. Each direction is bounded by a window.
 */
import type { SlicedWork } from "../core/concurrency.ts";
import { protocolError } from "../core/errors.ts";
import type { SyncItem } from "../core/ports.ts";
import { type Digest, digestOf, sameDigest } from "./digests.ts";
import type { Now } from "./effects.ts";
import { type Frame, negentropyBytesMax } from "./frames.ts";
import { syncLimits } from "./limits.ts";
import type { ShardTask, ShardTaskResult, Range } from "./shard-task.ts";
import {
  deferOlder,
  firstMessage,
  listingMessage,
  type NeededId,
  nextMessage,
  type OpenRange,
  readResponse,
  type ReconcileScope,
} from "./reconcile.ts";
import type { Session, SessionContext } from "./session.ts";
import { type IngestCounts, sendEntries } from "./transfer.ts";

export class ShardReconciler implements ShardTask {
  readonly #context: SessionContext;
  readonly #session: Session;
  readonly #scope: ReconcileScope;
  readonly #range: Range | undefined;
  #awaiting: "neg" | "end" = "neg";
  /** The first message, until its response arrives. */
  #firstMessage: Uint8Array | undefined;
  #openRanges: readonly OpenRange[] = [];
  /** Older entries, to be compared after all open ranges are settled. */
  #deferredRange: OpenRange | undefined;
  #needIds: readonly NeededId[] = [];
  #haveItems: readonly SyncItem[] = [];
  /** Entries that the peer has deleted. They are dropped at the end, since some are only replaced by entries on their way. */
  readonly #obsolete: SyncItem[] = [];
  /** True if the peer has overwritten an entry after listing it. Its successor may replace obsolete ones, so they wait for the next session. */
  #wasOvertaken = false;
  /** Ids in the last `want`. */
  #requestedIds: readonly NeededId[] = [];
  /** The peer's digest after the last transfer. */
  #theirDigest: Digest | undefined;
  /** True if entries remain that this session cannot fetch, or cannot send. */
  #hasUnfetched = false;
  #hasUnsent = false;
  #hasRefused = false;
  #rounds = 0;
  #unproductiveRounds = 0;
  result: ShardTaskResult | undefined;

  /** With `range`, starts with a list of the local ids in it, whatever the digests say. */
  constructor(context: SessionContext, session: Session, shard: string, range?: Range) {
    this.#context = context;
    this.#session = session;
    const { replica } = context;
    this.#scope = { replica, shard, lower: session.lower, bytesMax: negentropyBytesMax };
    this.#range = range;
  }

  start(): void {
    this.#session.run(this.#sendFirstMessage());
  }

  onFrame(frame: Frame, now: Now): void {
    if (frame.kind !== this.#awaiting || frame.shard !== this.#scope.shard) {
      protocolError("not the expected response");
    }
    const work = frame.kind === "neg" ? this.#onResponse(frame, now) : this.#onEnd(frame, now);
    this.#session.run(work);
  }

  *#sendFirstMessage(): SlicedWork<void> {
    const range = this.#range;
    this.#firstMessage =
      range === undefined
        ? yield* firstMessage(this.#scope)
        : listingMessage(this.#scope, range, syncLimits.syncHashCheckEntries);
    this.#sendMessage(this.#firstMessage);
  }

  #sendMessage(message: Uint8Array): void {
    this.#awaiting = "neg";
    this.#rounds++;
    this.#unproductiveRounds++;
    this.#session.send({ kind: "neg", shard: this.#scope.shard, hold: false, message });
  }

  *#onResponse({ message, hold }: Extract<Frame, { kind: "neg" }>, now: Now): SlicedWork<void> {
    const { needIds, haveItems, openRanges: open } = yield* readResponse(this.#scope, message);
    if (this.#firstMessage === undefined) this.#openRanges = open;
    else {
      const { newest, older } = deferOlder(this.#scope, this.#firstMessage, open);
      this.#openRanges = newest;
      this.#deferredRange = older;
      this.#firstMessage = undefined;
    }
    const { unavailableIds } = this.#context;
    const { peer } = this.#session;
    this.#needIds = needIds.filter(
      ({ id }) => !unavailableIds.isBackedOff(peer, id, now.monotonicMs),
    );
    const { catchUp } = this.#session;
    const obsolete = new Set(catchUp && (yield* catchUp.find(this.#scope.shard, haveItems)));
    for (const item of obsolete) this.#obsolete.push(item);
    if (hold) this.#session.hasYielded = true;
    this.#haveItems = hold ? [] : haveItems.filter((item) => !obsolete.has(item));
    if (this.#needIds.length < needIds.length) this.#hasUnfetched = true;
    if (this.#haveItems.length < haveItems.length) this.#hasUnsent = true;
    yield* this.#proceed(now);
  }

  *#proceed(now: Now): SlicedWork<void> {
    if (this.#needIds.length > 0 || this.#haveItems.length > 0) yield* this.#transfer();
    else if (this.#isOutOfTime(now)) this.#end("different");
    else yield* this.#startNextRound();
  }

  #isOutOfTime(now: Now): boolean {
    return (
      this.#session.isLate(now) ||
      this.#rounds >= syncLimits.syncRoundsMax ||
      this.#unproductiveRounds >= syncLimits.syncUnproductiveRoundsMax
    );
  }

  *#startNextRound(): SlicedWork<void> {
    let message = yield* nextMessage(this.#scope, this.#openRanges);
    if (message === undefined && this.#deferredRange !== undefined) {
      message = yield* nextMessage(this.#scope, [this.#deferredRange]);
      this.#deferredRange = undefined;
    }
    if (message === undefined) this.#finish();
    else this.#sendMessage(message);
  }

  /** No range differs any more. Without a transfer, the peer's responses already showed that. */
  #finish(): void {
    const { replica, shard, lower } = this.#scope;
    const theirs = this.#theirDigest;
    const isEqual = theirs === undefined || sameDigest(digestOf(replica, shard, lower), theirs);
    const unequal = this.#hasUnfetched || this.#hasRefused ? "different" : "fetched";
    const hasRemainder = this.#hasUnfetched || this.#hasUnsent;
    this.#end(isEqual && !hasRemainder ? "equal" : unequal);
  }

  #end(kind: "equal" | "fetched" | "different"): void {
    if (!this.#wasOvertaken) this.#session.catchUp?.drop(this.#scope.shard, this.#obsolete);
    this.result = { kind };
  }

  *#transfer(): SlicedWork<void> {
    const { shard } = this.#scope;
    this.#awaiting = "end";
    const sentBefore = this.#session.sent;
    const handled = yield* sendEntries(this.#context, this.#session, shard, this.#haveItems);
    if (this.#session.sent > sentBefore) this.#unproductiveRounds = 0;
    this.#haveItems = handled === 0 ? [] : this.#haveItems.slice(handled);
    this.#requestedIds = this.#needIds.slice(0, syncLimits.syncIdsPerFrameMax);
    const windowBytes = this.#requestedIds.length > 0 ? syncLimits.syncWindowBytes : 0;
    this.#session.receivedEntries.openWindow(windowBytes);
    const indexes = this.#requestedIds.map(({ index }) => index);
    this.#session.send({ kind: "want", shard, indexes });
  }

  *#onEnd({ digest, handled }: Extract<Frame, { kind: "end" }>, now: Now): SlicedWork<void> {
    if (handled > this.#requestedIds.length) protocolError("more entries than requested");
    const counts = this.#session.receivedEntries.closeWindow();
    this.#noteUnavailable(counts, this.#requestedIds.slice(0, handled), now);
    if (counts.applied + counts.known > 0) this.#unproductiveRounds = 0;
    if (counts.refused + counts.quarantined > 0) this.#hasRefused = true;
    this.#theirDigest = digest;
    const isStuck = handled === 0 && this.#requestedIds.length > 0;
    if (isStuck) this.#hasUnfetched = true;
    this.#needIds = isStuck ? [] : this.#needIds.slice(handled);
    yield* this.#proceed(now);
  }

  /**
   * Bundles are opaque here, so if a transfer is incomplete, all its ids are backed off. Those that did arrive are listed
   * again only if this node has overwritten them and the peer has not.
   */
  #noteUnavailable(counts: IngestCounts, requested: readonly NeededId[], now: Now): void {
    const arrived = counts.applied + counts.known + counts.quarantined;
    if (counts.refused === 0 && arrived >= requested.length) return;
    if (counts.refused === 0) this.#wasOvertaken = true;
    const { unavailableIds } = this.#context;
    for (const { id } of requested) unavailableIds.add(this.#session.peer, id, now.monotonicMs);
  }
}
