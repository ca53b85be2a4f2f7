/**
 * Limits the bytes in flight on a connection, so that bulk data waits in its own stream and not in the kernel or a router, where
 * probes and small writes would queue behind it. Node offers neither TCP_NOTSENT_LOWAT nor the size of the send queue.
 *
 * A ping acknowledges everything that was sent before it, and all released nodes answer pings. One follows each half of the
 * window. As in LEDBAT (RFC 6817), the window is sized for a target queueing delay.
 */
import type { Clock } from "../../core/ports.ts";
import { TokenBucket } from "../../core/token-bucket.ts";

const KiB = 1024;
const windowBytesMin = 16 * KiB;
const windowBytesMax = 1024 * KiB * KiB;
const growthMax = 2;
/** For half of the window. It is longer than the interval between pings, so that the line stays busy. */
const targetDelayMs = 340;
/** The pings of both ends together stay below `netLimits.pingsPerSecond`. */
const pingRate = { burst: 16, perSecond: 3 };
/** Writes up to this size pass those that wait, and may exceed the window by the reserve. */
const smallBytes = 2 * KiB;
const reserveBytes = 8 * KiB;
/** The path may have changed after this time without bulk data. */
const idleMs = 5_000;

type SendWindowDeps = {
  readonly clock: Clock;
  /** Resolves with the round-trip time. Rejects if the connection is closed. */
  ping(): Promise<number>;
  /** The latest round-trip time of any ping; negative if there is none. */
  roundTripMs(): number;
};

/** Makes a stream call `take` again in a microtask. */
type Resume = () => void;

export class SendWindow {
  readonly #deps: SendWindowDeps;
  readonly #pings = new TokenBucket(pingRate);
  /** Streams take turns in this order. */
  readonly #waiting = new Set<Resume>();
  #turn: Resume | undefined;
  #isResuming = false;
  #window = windowBytesMin;
  #lastFitting = windowBytesMin;
  #inFlight = 0;
  #wasFull = false;
  #isPinging = false;
  /** The round trip without our own queue. */
  #baseMs = Infinity;
  #lastBulkMs = -Infinity;
  #resizedMs = -Infinity;

  constructor(deps: SendWindowDeps) {
    this.#deps = deps;
  }

  /** Returns how many of these bytes the stream must send now. If that is not all, `resume` is called at its next turn. */
  take(bytes: number, resume: Resume): number {
    const passes = bytes <= smallBytes && this.#inFlight < this.#window + reserveBytes;
    const taken = passes ? bytes : Math.min(bytes, this.#sliceFor(resume));
    this.#inFlight += taken;
    void this.#acknowledge();
    if (taken < bytes) {
      this.#waiting.add(resume);
      void this.#resumeWaiting();
    }
    return taken;
  }

  #sliceFor(resume: Resume): number {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs - this.#lastBulkMs > idleMs && !this.#isPinging) {
      const idleRoundTripMs = this.#deps.roundTripMs();
      this.#baseMs = idleRoundTripMs < 0 ? Infinity : idleRoundTripMs;
      this.#window = windowBytesMin;
      this.#lastFitting = windowBytesMin;
      this.#inFlight = 0;
    }
    this.#lastBulkMs = nowMs;
    const hasTurn = this.#waiting.size === 0 || this.#turn === resume;
    return hasTurn && this.#inFlight < this.#window ? Math.ceil(this.#window / 8) : 0;
  }

  async #resumeWaiting(): Promise<void> {
    if (this.#isResuming) return;
    this.#isResuming = true;
    await Promise.resolve(); // the caller of `take` sends first
    // the loop also visits streams that queue again
    for (const resume of this.#waiting) {
      if (this.#inFlight >= this.#window) break;
      this.#waiting.delete(resume);
      this.#turn = resume;
      resume();
      await Promise.resolve();
    }
    this.#wasFull ||= this.#waiting.size > 0;
    this.#turn = undefined;
    this.#isResuming = false;
  }

  async #acknowledge(): Promise<void> {
    if (this.#isPinging || this.#inFlight < this.#window / 2) return;
    this.#isPinging = true;
    const { clock } = this.#deps;
    await Promise.resolve(); // the ping follows the bytes that were just taken
    while (!this.#pings.take(clock.monotonicMs())) await clock.sleep(100 / pingRate.perSecond);
    const bytes = this.#inFlight;
    const roundTripMs = await this.#deps.ping().catch(() => undefined);
    if (roundTripMs === undefined) return; // the connection is closed, and its streams with it
    this.#inFlight -= bytes;
    this.#resize(bytes, roundTripMs);
    this.#isPinging = false;
    void this.#acknowledge();
    void this.#resumeWaiting();
  }

  #resize(acknowledged: number, roundTripMs: number): void {
    this.#baseMs = Math.min(this.#baseMs, roundTripMs);
    const fitting = (2 * acknowledged * (this.#baseMs + targetDelayMs)) / Math.max(1, roundTripMs);
    // on a fast link the pings would run out before the window is ever full, and writes would wait for the next
    const nowMs = this.#deps.clock.monotonicMs();
    const outrunsPings = nowMs - this.#resizedMs < 1_000 / pingRate.perSecond;
    this.#resizedMs = nowMs;
    const largest = this.#wasFull || outrunsPings ? growthMax * this.#window : this.#window;
    // after a pause, shapers let a burst pass at full speed, so one fast round trip proves little
    const proven = Math.min(fitting, this.#lastFitting);
    this.#window = Math.max(windowBytesMin, Math.min(proven, largest, windowBytesMax));
    this.#lastFitting = fitting;
    this.#wasFull = false;
  }
}
