/**
 * Snapshot transfer: if one side lacks nearly all entries of a shard, the other sends them in order without comparing ids
 * first. The receiver pulls them window by window, and continues in the next session where it stopped. Entries that were
 * written behind its position meanwhile are found by the rounds that follow (shard-reconciler.ts).
 */
import { protocolError } from "../core/errors.ts";
import type { Bound } from "../core/ports.ts";
import type { Digest } from "./digests.ts";
import type { Now } from "./effects.ts";
import type { Frame } from "./frames.ts";
import { syncLimits } from "./limits.ts";
import type { ShardTask, ShardTaskResult } from "./shard-task.ts";
import { compareBounds, laterBound } from "./negentropy.ts";
import { endBound } from "../state/storage/tables.ts";
import type { Session, SessionContext } from "./session.ts";
import { sendSnapshot } from "./transfer.ts";

/** A snapshot is worth it if the sender has this many times the entries of the receiver, and this many more. */
const snapshotFactorMin = 16;
const snapshotEntriesMin = 1_000;

/** True if a replica that has `count` entries and lacks `missing` more should get a snapshot. */
export function needsSnapshot(count: number, missing: number): boolean {
  return missing > count * (snapshotFactorMin - 1) && (missing > snapshotEntriesMin || count === 0);
}

/** True if this node should pull a snapshot, considering how far the last transfer came. */
export function isSnapshotWorthPulling(
  { replica, cursors }: SessionContext,
  { peer, lower }: Session,
  shard: string,
  theirs: Digest,
): boolean {
  if (cursors.isTainted(peer, shard)) return false;
  const missing = theirs.count - replica.summary(shard, lower, endBound).count;
  const from = laterBound(lower, cursors.position(peer, shard) ?? lower);
  return needsSnapshot(replica.summary(shard, from, endBound).count, missing);
}

/** Window sizes adapt so that a window takes between these times. */
const windowMsMin = 1_000;
const windowMsMax = 5_000;
const firstWindowBytes = syncLimits.syncWindowBytes / 4;
const windowBytesMin = syncLimits.syncWindowBytes / 16;

export class SnapshotPull implements ShardTask {
  readonly #context: SessionContext;
  readonly #session: Session;
  readonly #shard: string;
  #from: Bound;
  #windowBytes = firstWindowBytes;
  #requestedMs = 0;
  result: ShardTaskResult | undefined;

  constructor(context: SessionContext, session: Session, shard: string) {
    this.#context = context;
    this.#session = session;
    this.#shard = shard;
    const position = context.cursors.position(session.peer, shard);
    this.#from = laterBound(session.lower, position ?? session.lower);
  }

  start(now: Now): void {
    this.#requestedMs = now.monotonicMs;
    this.#session.receivedEntries.openWindow(this.#windowBytes);
    this.#session.send({
      kind: "stream",
      shard: this.#shard,
      from: this.#from,
      windowBytes: this.#windowBytes,
    });
  }

  onFrame(frame: Frame, now: Now): void {
    if (frame.kind === "end" && frame.shard === this.#shard) this.#onEnd(frame, now);
    else protocolError("not the end of a window");
  }

  #onEnd({ next, digest }: Extract<Frame, { kind: "end" }>, now: Now): void {
    const counts = this.#session.receivedEntries.closeWindow();
    if (this.#session.receivedEntries.hasUntrusted)
      this.#context.cursors.setTainted(this.#session.peer, this.#shard);
    if (next !== undefined) {
      const received = counts.applied + counts.known + counts.quarantined + counts.refused;
      if (received === 0 || compareBounds(this.#from, next) >= 0) {
        protocolError("a snapshot without progress");
      }
      this.#from = next;
    }
    this.#context.cursors.setPosition(this.#session.peer, this.#shard, next);
    if (next === undefined || this.#session.isLate(now)) {
      this.result = { kind: "compare", digest };
      return;
    }
    this.#adaptWindow(now.monotonicMs - this.#requestedMs);
    this.start(now);
  }

  #adaptWindow(tookMs: number): void {
    if (tookMs < windowMsMin) {
      this.#windowBytes = Math.min(syncLimits.syncWindowBytes, this.#windowBytes * 2);
    }
    if (tookMs > windowMsMax) this.#windowBytes = Math.max(windowBytesMin, this.#windowBytes / 2);
  }
}

/** Offers a snapshot to the responder, which pulls it and then acknowledges; or at once, if it does not want it now. */
export class SnapshotPush implements ShardTask {
  readonly #context: SessionContext;
  readonly #session: Session;
  readonly #shard: string;
  #wasPulled = false;
  result: ShardTaskResult | undefined;

  constructor(context: SessionContext, session: Session, shard: string) {
    this.#context = context;
    this.#session = session;
    this.#shard = shard;
  }

  start(): void {
    this.#session.send({ kind: "offer", shard: this.#shard });
  }

  onFrame(frame: Frame): void {
    if (frame.kind === "stream" && frame.shard === this.#shard) {
      this.#wasPulled = true;
      this.#session.run(sendSnapshot(this.#context, this.#session, frame));
    } else if (frame.kind === "ack" && frame.shard === this.#shard) {
      const { hold, digest } = frame;
      if (!hold && !this.#wasPulled) {
        this.#context.cursors.setServing(this.#session.peer, this.#shard, false);
      }
      this.result = hold ? { kind: "different" } : { kind: "compare", digest };
    } else protocolError("not a response to an offer");
  }
}
