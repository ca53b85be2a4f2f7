import type { LinkShape } from "../record/schema.ts";
import { connectionOf, resetsFor } from "./packets.ts";

/** What waits longer for a limited rate is dropped, as by a router with a full queue. */
const queuedMsMax = 500;

/** The shortest time that a timer can wait. */
const timerMsMin = 1;

type Delivery = {
  onward(packet: Buffer): void;
  back(packet: Buffer): void;
};

/** Delays, drops and resets what one node sends to another. Packets stay in order. */
export class ShapedLink {
  readonly #shape: LinkShape;
  readonly #delivery: Delivery;
  readonly #random: () => number;
  /** When the last packet has been sent, by the rate, and when it arrives. */
  #sentAtMs = 0;
  #arrivesAtMs = 0;
  /** When each connection is reset. */
  readonly #resetAtMs = new Map<string, number>();

  #waiting = 0;

  constructor(shape: LinkShape, delivery: Delivery, random: () => number = Math.random) {
    this.#shape = shape;
    this.#delivery = delivery;
    this.#random = random;
  }

  send(packet: Buffer, nowMs: number): void {
    const { latencyMs = 0, jitterMs = 0, bitsPerSecond, stall, loss = 0 } = this.#shape;
    if (stall === true || this.#random() < loss) return;
    if (this.#isReset(packet, nowMs)) {
      const { onward, back } = resetsFor(packet);
      this.#delivery.back(back);
      return this.#delivery.onward(onward);
    }
    const sendingMs = bitsPerSecond === undefined ? 0 : (packet.length * 8_000) / bitsPerSecond;
    const sentAtMs = Math.max(nowMs, this.#sentAtMs) + sendingMs;
    if (sentAtMs - nowMs > Math.max(queuedMsMax, sendingMs)) return;
    this.#sentAtMs = sentAtMs;
    const delayMs = Math.max(0, latencyMs + jitterMs * (2 * this.#random() - 1));
    this.#arrivesAtMs = Math.max(this.#arrivesAtMs, sentAtMs + delayMs);
    const waitMs = this.#arrivesAtMs - nowMs;
    if (this.#waiting === 0 && waitMs < timerMsMin / 2) return this.#delivery.onward(packet);
    this.#waiting++;
    setTimeout(() => {
      this.#waiting--;
      this.#delivery.onward(packet);
    }, waitMs);
  }

  /** The waits until a reset are exponential, so that `resetPerSecond` is the probability in each second. */
  #isReset(packet: Buffer, nowMs: number): boolean {
    const { resetPerSecond = 0 } = this.#shape;
    const connection = resetPerSecond === 0 ? undefined : connectionOf(packet);
    if (connection === undefined) return false;
    const atMs = this.#resetAtMs.get(connection);
    if (atMs === undefined) {
      const secondsUntil = Math.log(1 - this.#random()) / Math.log(1 - resetPerSecond);
      this.#resetAtMs.set(connection, nowMs + 1_000 * secondsUntil);
      return false;
    }
    if (nowMs < atMs) return false;
    this.#resetAtMs.delete(connection);
    return true;
  }
}
