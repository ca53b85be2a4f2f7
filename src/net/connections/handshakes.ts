/**
 * Watches the handshakes that are under way, and gives one up only if the other end falls silent. On overloaded machines a handshake
 * takes many seconds. A fixed deadline would throw it away when it is nearly done, and its retry would add to the load.
 *
 * Silence is counted in ticks, of which a busy process skips some.
 */
import type { Clock, PeerId } from "../../core/ports.ts";
import { onTick } from "../../core/ticks.ts";
import { netLimits } from "../limits.ts";
import { timeoutError } from "../timeout-signal.ts";

export type Handshake = {
  /** The peer that this node dials, if it expects one. */
  readonly peer?: PeerId | undefined;
  bytesRead(): number;
  abort(reason: Error): void;
};

type Progress = { readonly beganMs: number; bytesRead: number; silentTicks: number };

/** The duration of a handshake says something about the load for this long. */
const sampleValidMs = 120_000;

export class Handshakes {
  readonly #clock: Clock;
  readonly #pending = new Map<Handshake, Progress>();
  #latest = { tookMs: 0, endedMs: 0 };
  #cancelTicks: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** How long the last handshake took; 0 if there has been none lately. */
  get recentMs(): number {
    const { tookMs, endedMs } = this.#latest;
    return this.#clock.monotonicMs() - endedMs < sampleValidMs ? tookMs : 0;
  }

  /** Call this after a sleep or a move. The last handshake may have been slow only because it spanned an outage of the old network. */
  forgetRecent(): void {
    this.#latest.tookMs = 0;
  }

  /** True while this node dials the peer, and something there has begun to answer. */
  isAnswered(peer: PeerId): boolean {
    return this.#pending.keys().some((each) => each.peer === peer && each.bytesRead() > 0);
  }

  begin(handshake: Handshake): void {
    this.#pending.set(handshake, {
      beganMs: this.#clock.monotonicMs(),
      bytesRead: 0,
      silentTicks: 0,
    });
    this.#cancelTicks ??= onTick(this.#clock, () => this.#tick());
  }

  /** Only the first call counts. */
  end(handshake: Handshake, outcome: "connected" | "failed"): void {
    const progress = this.#pending.get(handshake);
    const endedMs = this.#clock.monotonicMs();
    if (progress !== undefined && outcome === "connected")
      this.#latest = { tookMs: endedMs - progress.beganMs, endedMs };
    this.#pending.delete(handshake);
    if (this.#pending.size > 0) return;
    this.#cancelTicks?.();
    this.#cancelTicks = undefined;
  }

  #tick(): void {
    for (const [handshake, progress] of this.#pending) {
      const bytesRead = handshake.bytesRead();
      progress.silentTicks = bytesRead > progress.bytesRead ? 0 : progress.silentTicks + 1;
      progress.bytesRead = bytesRead;
      if (progress.silentTicks < netLimits.handshakeSilentTicksMax) continue;
      this.end(handshake, "failed");
      handshake.abort(timeoutError());
    }
  }
}
