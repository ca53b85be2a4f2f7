/**
 * A receipt says that a ready copy has flushed one batch, or all entries of the asker's copy, or what overwrites them. A copy that is
 * leaving gives none, so two holders can never each rely on the other.
 */
import type { Clock, PeerId } from "../core/ports.ts";
import { scopeLimits } from "./limits.ts";

type ReceiptsDeps = {
  readonly clock: Clock;
  /** False unless this copy is ready and stays, and both nodes may write. */
  readonly mayGive: (peer: PeerId) => boolean;
  /** True if nothing of the batch was refused. */
  readonly ingest: (bundle: Uint8Array, from: PeerId) => Promise<boolean>;
  readonly syncWith: (peer: PeerId) => void;
  readonly flushed: () => Promise<void>;
};

type Waiter = { readonly peer: PeerId; readonly askedMs: number; end(hasAll: boolean): void };

export class Receipts {
  readonly #deps: ReceiptsDeps;
  readonly #waiting = new Set<Waiter>();

  constructor(deps: ReceiptsDeps) {
    this.#deps = deps;
  }

  /** Resolves with true if the peer gets one. Without a bundle, it is for all that the peer has. */
  async give(peer: PeerId, bundle: Uint8Array | undefined): Promise<boolean> {
    const { flushed, ingest, mayGive } = this.#deps;
    if (!mayGive(peer)) return false;
    if (!(await (bundle === undefined ? this.fetchAll(peer) : ingest(bundle, peer)))) return false;
    if (mayGive(peer)) await flushed();
    return mayGive(peer);
  }

  /** Call it after a session in which this copy got all that the peer had. An earlier one may have missed the peer's last writes. */
  onComplete(peer: PeerId, beganMs: number): void {
    for (const waiter of this.#waiting) {
      if (waiter.peer !== peer || waiter.askedMs > beganMs) continue;
      this.#waiting.delete(waiter);
      waiter.end(true);
    }
  }

  isAwaited(peer: PeerId): boolean {
    return this.#waiting.values().some((waiter) => waiter.peer === peer);
  }

  stop(): void {
    for (const waiter of this.#waiting) waiter.end(false);
  }

  /** @internal Resolves with true once this copy has all that the peer has now. */
  fetchAll(peer: PeerId, withinMs: number = scopeLimits.handoffMs): Promise<boolean> {
    const { clock, syncWith } = this.#deps;
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const waiter = { peer, askedMs: clock.monotonicMs(), end: resolve };
    const cancel = clock.after(withinMs, () => resolve(false));
    this.#waiting.add(waiter);
    syncWith(peer);
    return promise.finally(() => {
      cancel();
      this.#waiting.delete(waiter);
    });
  }
}
