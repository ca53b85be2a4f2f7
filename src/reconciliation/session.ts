/**
 * One reconciliation session: a stream of frames with deadlines, the entries it receives and the work it does. What the frames
 * mean is up to its handler, `Initiator` or `Responder`.
 *
 * The two sides take turns. Entries are ingested before the frame that follows them is handled, and while this side works on
 * a response, the peer has nothing to send. A frame that breaks these rules, or any other, aborts the session and penalizes
 * the peer.
 */
import type { SlicedWork } from "../core/concurrency.ts";
import {
  type CoterieError,
  type ErrorCode,
  isProtocolError,
  protocolError,
  toCoterieError,
} from "../core/errors.ts";
import type { Bound, PeerId, RefusalNames, Replica } from "../core/ports.ts";
import { isStarved } from "../core/slowdown.ts";
import type { CorruptionChecker } from "./corruption-checker.ts";
import type { Now, SessionId, SyncEffect } from "./effects.ts";
import { decodeFrame, encodeFrame, type Frame } from "./frames.ts";
import { startBound } from "../state/storage/tables.ts";
import type { WriterStamp } from "../state/write.ts";
import { syncLimits } from "./limits.ts";
import type { SyncCursors, ShardLeases, UnavailableIds } from "./progress.ts";
import type { CatchUp, SessionRecency } from "./recency.ts";
import { ReceivedEntries } from "./transfer.ts";

/** What all sessions of a node share. */
export type SessionContext = {
  readonly replica: Replica;
  /** Number of entries in a bundle, read without verifying it. */
  readonly countEntries: (bundle: Uint8Array) => number;
  readonly leases: ShardLeases;
  readonly unavailableIds: UnavailableIds;
  readonly cursors: SyncCursors;
  readonly corruptionChecker: CorruptionChecker;
  readonly recency?: SessionRecency | undefined;
  /** Members, and how long ago this node heard from them. */
  readonly recentlyHeard: () => readonly { readonly peer: PeerId; readonly ageMs: number }[];
  /** False while no entries may be sent or received, see clock-correction.ts. */
  readonly isReady: () => boolean;
  /** True while the replica refuses all entries. Sessions then only give: a refused entry is not asked for again for a long time. */
  readonly isFrozen?: (() => boolean) | undefined;
  /** See first-sync.ts. */
  readonly isFilling?: (() => boolean) | undefined;
  /** As in `Clock`. */
  readonly slowdown?: () => number;
  readonly emit: (effect: SyncEffect) => void;
};

export type SessionOutcome = {
  readonly equal: boolean;
  /** See `SessionReport.complete`; implied by `equal`. */
  readonly complete?: boolean;
  /** True if time ran out while entries were still arriving. */
  readonly unfinished?: boolean;
  /** Why the session ended early. */
  readonly code?: ErrorCode;
  /** The stream was no session, but announced a new root hash; see root-changed.ts. */
  readonly rootAnnouncement?: { readonly asOfMs: number; readonly root: Uint8Array };
};

export interface SessionHandler {
  /** Called for all frames but `data`. */
  onFrame(frame: Frame, now: Now): void;
  /** The work given to `Session.run` is done. */
  onWorkDone(now: Now): void;
  /** Called after every input; returns when to be called again at the latest, if time matters. */
  onTime(now: Now): number | undefined;
  /** The peer closed the stream. */
  onClosed(): SessionOutcome;
}

/** After this time a session starts nothing new, so that it ends before its deadline. */
const newWorkMsMax = syncLimits.syncSessionMsMax * 0.75;
/** Sent frames may wait in the transport's queue, so a response may take longer by their size at this rate. */
const slowestBytesPerMs = 8;

export class Session {
  readonly id: SessionId;
  readonly peer: PeerId;
  readonly receivedEntries: ReceivedEntries;
  readonly startedMs: number;
  /** Where the entries of the session begin; set after the hellos. */
  lower: Bound = startBound;
  /** Entries sent. */
  sent = 0;
  /** Position of the oldest entry sent, as in `Bound`. */
  oldestSentTs = 0n;
  /** See `SessionReport.yielded`. */
  hasYielded = false;
  /** See `SessionReport.isPeerFilling`. */
  isPeerFilling = false;
  /** What the peer refuses. */
  refusals: RefusalNames = new Set();
  /** The pages of the peer's version vector; undefined unless this node has asked for them. */
  versionPages: (readonly WriterStamp[])[] | undefined;
  /** The last batch in this store before the states were compared. */
  lastBatchNumber = 0;
  /** Set if this node may have missed deletions that the peer has collected. */
  catchUp: CatchUp | undefined;
  outcome: SessionOutcome | undefined;
  readonly #context: SessionContext;
  #handler: SessionHandler | undefined;
  #work: SlicedWork<void> | undefined;
  /** A frame that waits until the entries before it are ingested. */
  #nextFrame: Frame | undefined;
  #answerDeadlineMs: number;
  #unansweredBytes = 0;

  constructor(context: SessionContext, id: SessionId, peer: PeerId, now: Now) {
    this.#context = context;
    this.id = id;
    this.peer = peer;
    this.receivedEntries = new ReceivedEntries(context.replica, context.countEntries, peer);
    this.startedMs = now.monotonicMs;
    this.#answerDeadlineMs = now.monotonicMs + syncLimits.syncAnswerMs;
  }

  setHandler(handler: SessionHandler): void {
    this.#handler = handler;
  }

  /** True if `work` has something to do. */
  get hasWork(): boolean {
    return this.outcome === undefined && (this.#work !== undefined || this.receivedEntries.hasWork);
  }

  /** True if the only work is to ingest entries, and more of them are to come. */
  get isReceiving(): boolean {
    return this.#work === undefined && this.#nextFrame === undefined;
  }

  get deadlineMs(): number {
    const endMs = this.startedMs + syncLimits.syncSessionMsMax;
    // On a starved node, starting again would cost more than waiting.
    const starvedMs = isStarved(this.#context.slowdown?.() ?? 1) ? syncLimits.syncAnswerMs : 0;
    const answerMs = this.#answerDeadlineMs + starvedMs + this.#unansweredBytes / slowestBytesPerMs;
    return this.hasWork ? endMs : Math.min(endMs, answerMs);
  }

  /** How long the peer has been silent although it is its turn. */
  idleMs(now: Now): number {
    return this.hasWork ? 0 : now.monotonicMs - (this.#answerDeadlineMs - syncLimits.syncAnswerMs);
  }

  /** True if the session should start nothing new. */
  isLate(now: Now): boolean {
    return now.monotonicMs - this.startedMs > newWorkMsMax;
  }

  receive(bytes: Uint8Array, now: Now): void {
    this.guard(() => {
      const frame = decodeFrame(bytes);
      if (this.#work !== undefined || this.#nextFrame !== undefined) {
        protocolError("a frame out of turn");
      }
      this.#restartAnswerTimer(now);
      this.#unansweredBytes = 0;
      if (frame.kind === "data") {
        this.receivedEntries.receive(frame);
        this.#context.leases.renew(this.id, now.monotonicMs);
      } else if (this.receivedEntries.hasWork) this.#nextFrame = frame;
      else this.#handler?.onFrame(frame, now);
    });
  }

  /** Handles timeouts; returns when to call this again at the latest, if the handler needs it. */
  onTime(now: Now): number | undefined {
    let atMs: number | undefined;
    this.guard(() => {
      if (now.monotonicMs >= this.deadlineMs) this.fail("TIMEOUT", "no answer in time");
      else atMs = this.#handler?.onTime(now);
    });
    return atMs;
  }

  /** The peer closed the stream. */
  onClosed(): void {
    this.finish(this.#handler?.onClosed() ?? { equal: false });
  }

  /** The stream broke. */
  onStreamLost(): void {
    this.outcome ??= { equal: false, code: "UNREACHABLE" };
  }

  send(frame: Frame): void {
    const encoded = encodeFrame(frame);
    this.#unansweredBytes += encoded.length;
    this.#context.emit({ kind: "send", session: this.id, frame: encoded });
  }

  /** Starts work that is done slice by slice. Until it is done, the peer may not send anything. */
  run(work: SlicedWork<void>): void {
    this.#work = work;
  }

  /** Does one slice of work. */
  work(now: Now): void {
    this.guard(() => {
      if (this.receivedEntries.hasWork) this.#ingest(now);
      else if (this.#work?.next().done === true) {
        this.#work = undefined;
        this.#restartAnswerTimer(now);
        this.#handler?.onWorkDone(now);
      }
    });
  }

  #ingest(now: Now): void {
    this.receivedEntries.ingestSlice(now.wallMs);
    this.#restartAnswerTimer(now);
    const frame = this.#nextFrame;
    if (this.receivedEntries.hasWork || frame === undefined) return;
    this.#nextFrame = undefined;
    this.#handler?.onFrame(frame, now);
  }

  #restartAnswerTimer(now: Now): void {
    this.#answerDeadlineMs = now.monotonicMs + syncLimits.syncAnswerMs;
  }

  /** Ends the session and closes the stream. */
  finish(outcome: SessionOutcome): void {
    if (this.outcome !== undefined) return;
    this.outcome = outcome;
    this.#context.emit({ kind: "close", session: this.id });
  }

  /** Ends the session and resets the stream. */
  fail(code: ErrorCode, reason: string): void {
    if (this.outcome !== undefined) return;
    this.outcome = { equal: false, code };
    this.#context.emit({ kind: "abort", session: this.id, code, reason });
  }

  /** Runs `run` unless the session has ended. An error ends it, and penalizes the peer if it is a protocol error. */
  guard(run: () => void): void {
    try {
      if (this.outcome === undefined) run();
    } catch (error) {
      this.#onError(toCoterieError(error));
    }
  }

  #onError({ code, message: reason }: CoterieError): void {
    this.fail(code, reason);
    if (isProtocolError(code)) {
      this.#context.emit({ kind: "penalize", peer: this.peer, code, reason });
    }
  }
}
