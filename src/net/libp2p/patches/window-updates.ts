/**
 * Decides when a stream of yamux gives its sender more credit, and how much.
 *
 * yamux waits until half of a window is used, which would leave a long link idle. A bulk stream therefore gets its update after a
 * quarter. An outbound stream opens with its first data frame instead of a separate window update.
 */
import type { Stream } from "@libp2p/interface";
import type { Clock } from "../../../core/ports.ts";
import {
  initialWindowBytes,
  type WindowBudget,
  WindowEstimate,
} from "../../connections/receive-window.ts";
import { netLimits } from "../../limits.ts";

type YamuxStream = Stream & {
  /** The size of the receive window, and what is left of it. */
  recvWindow: number;
  recvWindowCapacity: number;
  readonly streamId: number;
  getRTT(): number;
  sendFrame(header: { type: number; flag: number; streamID: number; length: number }): void;
  /** yamux calls this after each frame of data, and when the reader resumes. */
  sendWindowUpdate(): void;
  updates?: WindowUpdates;
};

const windowUpdateFrame = 1;

export function manageWindow(stream: Stream, budget: WindowBudget, clock: Clock): void {
  const inside = stream as YamuxStream;
  inside.updates = new WindowUpdates(inside, budget, clock);
}

/** Lets the window grow out of the node's budget. The caller must call `releaseWindow` later. */
export function useBulkWindow(stream: Stream): void {
  (stream as YamuxStream).updates?.useBudget();
}

/** Returns the window to the budget, once nothing more can arrive and the rest has been read. */
export function releaseWindow(stream: Stream): void {
  (stream as YamuxStream).updates?.release();
}

class WindowUpdates {
  readonly #stream: YamuxStream;
  readonly #budget: WindowBudget;
  readonly #clock: Clock;
  readonly #send: () => void;
  /** Only a bulk stream has one, until it is released. */
  #estimate: WindowEstimate | undefined;
  #budgetedBytes = initialWindowBytes;
  /** The offset up to which the peer may send. */
  #credit = initialWindowBytes;
  #grantedAtMs: number;

  constructor(stream: YamuxStream, budget: WindowBudget, clock: Clock) {
    this.#stream = stream;
    this.#budget = budget;
    this.#clock = clock;
    this.#grantedAtMs = clock.monotonicMs();
    this.#send = stream.sendWindowUpdate.bind(stream);
    let isAccepted = stream.direction === "outbound";
    stream.sendWindowUpdate = () => {
      if (isAccepted) this.#update();
      else this.#send(); // The first update accepts the stream, so it does not wait.
      isAccepted = true;
    };
  }

  useBudget(): void {
    this.#estimate = new WindowEstimate();
    this.#stream.maxReadBufferLength = netLimits.bulkWindowBytesMax + initialWindowBytes;
  }

  release(): void {
    this.#estimate = undefined;
    this.#account(initialWindowBytes);
  }

  #update(): void {
    if (this.#estimate !== undefined) this.#updateBulk(this.#estimate);
    else if (this.#stream.recvWindowCapacity <= this.#stream.recvWindow / 2) this.#send();
  }

  #updateBulk(estimate: WindowEstimate): void {
    const stream = this.#stream;
    const { recvWindow: size, recvWindowCapacity: left } = stream;
    const nowMs = this.#clock.monotonicMs();
    estimate.received(this.#credit - left, nowMs);
    if (size - left < size / 4 || stream.readStatus !== "readable") return;
    const limit = Math.max(left, this.#budget.limitFor(this.#budgetedBytes));
    const wanted = Math.max(size, estimate.wantedBytes);
    // As in yamux, a small window doubles if it was used within four round trips.
    const isBusy = nowMs - this.#grantedAtMs <= 4 * stream.getRTT();
    const doubled = isBusy ? Math.min(2 * wanted, netLimits.streamWindowBytesMax) : 0;
    this.#grantedAtMs = nowMs;
    this.#grant(Math.min(limit, Math.max(wanted, doubled)));
    if (this.#estimate === undefined) return; // A failed write has closed the stream.
    estimate.extended(this.#credit, nowMs);
    this.#credit += stream.recvWindowCapacity - left;
    this.#account(stream.recvWindow);
  }

  #grant(windowBytes: number): void {
    const stream = this.#stream;
    const length = windowBytes - stream.recvWindowCapacity;
    stream.recvWindow = stream.recvWindowCapacity = windowBytes;
    if (length > 0)
      stream.sendFrame({ type: windowUpdateFrame, flag: 0, streamID: stream.streamId, length });
  }

  #account(bytes: number): void {
    this.#budget.resize(this.#budgetedBytes, bytes);
    this.#budgetedBytes = bytes;
  }
}
