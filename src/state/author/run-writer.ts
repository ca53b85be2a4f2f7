/**
 * A *run writer* is a writer id that lasts for one run of the process. It signs the edits of documents.
 *
 * A writer numbers the characters that it inserts, and its checkpoints replace all its edits in a range. Suppose that a snapshot has the
 * characters 0 to 9, and the node then types 10 to 14. After a rollback, the lasting writer would give other characters the numbers 10 to
 * 14. A run writer's nonce is never on disk, so no image of the disk brings it back. A snapshot of a running machine does, so a run also
 * ends when the clock jumps.
 *
 * A run also has *spare writers*. An undo signs with one that has no entry in its way, since a writer's entries replace each other.
 */
import { equals } from "uint8arrays/equals";
import { concatBytes, encodeUtf8 } from "../../core/codec.ts";
import { sha256 } from "../../core/identity.ts";
import { nonceBytes } from "../../core/ids.ts";
import type { Clock, Random } from "../../core/ports.ts";
import { stateLimits } from "../limits.ts";

type Times = { readonly wallMs: number; readonly monotonicMs: number };

export class RunWriter {
  readonly #author: Uint8Array;
  readonly #random: Random;
  /** The run's writer, and then the spare ones. */
  #writers: Uint8Array[] = [];
  #checked: Times | undefined;

  constructor(author: Uint8Array, random: Random) {
    this.#author = author;
    this.#random = random;
  }

  /** Author and nonce, 40 bytes. */
  get bytes(): Uint8Array {
    return this.#writer(0);
  }

  spare(number: number): Uint8Array {
    return this.#writer(1 + number);
  }

  #writer(index: number): Uint8Array {
    return (this.#writers[index] ??= concatBytes(this.#author, this.#newNonce()));
  }

  isCurrent(writer: Uint8Array): boolean {
    return this.#writers.some((each) => equals(writer, each));
  }

  /** Ends the run if the clock has jumped. Call this every minute or so, and before an edit. */
  checkClock(clock: Pick<Clock, "wallMs" | "monotonicMs">): void {
    const now = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
    if (this.#checked !== undefined && hasJumped(this.#checked, now)) this.#writers = [];
    this.#checked = now;
  }

  /** Call this with the writer of new entries from a peer. If it is this one, a clone shares it, and the run ends. */
  onReceived(writer: Uint8Array): void {
    if (this.isCurrent(writer)) this.#writers = [];
  }

  /** The time goes into the nonce, because a snapshot also restores the random generator. */
  #newNonce(): Uint8Array {
    const time = encodeUtf8(`${this.#checked?.wallMs}`);
    return sha256(concatBytes(this.#random.bytes(nonceBytes), time)).subarray(0, nonceBytes);
  }
}

/** On some systems the monotonic clock jumps too, which shows only in a late check. */
function hasJumped(before: Times, now: Times): boolean {
  const ranMs = now.monotonicMs - before.monotonicMs;
  const stepMs = Math.abs(now.wallMs - before.wallMs - ranMs);
  return stepMs > stateLimits.runClockStepMsMax || ranMs > stateLimits.runUncheckedMsMax;
}
