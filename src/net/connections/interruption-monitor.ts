/**
 * Notices within a second that this machine has slept or changed networks.
 *
 * While a machine sleeps, the monotonic clock of Linux stands still, so no timer is late afterwards. A process that is stopped and
 * continued has late timers. The system's uptime counts both. Unlike the wall clock, it does not change when the time is set.
 *
 * A process that is overloaded or waits for its disk has late timers too, and must not add the work
 * of waking to that. So the time that its event loop was busy does not count as sleep.
 */
import { networkInterfaces, uptime } from "node:os";
import { performance } from "node:perf_hooks";
import type { Clock } from "../../core/ports.ts";
import { onTick, tickMs } from "../../core/ticks.ts";
import { TokenBucket } from "../../core/token-bucket.ts";
import { isLinkLocal } from "../interfaces.ts";

type InterruptionMonitorDeps = {
  readonly clock: Clock;
  /** Called with false if only the addresses of this machine have changed. */
  readonly onInterrupted: (hasSlept: boolean) => void;
  /** Called after each sleep and each change of addresses, without the rate limit of `onInterrupted`. */
  readonly onMoved: () => void;
  readonly uptimeMs?: () => number;
  /** How long the event loop has been busy in all, by the monotonic clock. */
  readonly busyMs?: () => number;
  readonly addresses?: () => string;
};

/** Busy machines are late too, and after less time connections are still open. */
const sleptMsMin = 5_000;
/**
 * A gap of this length always counts, since neighbours have given up on this node. On macOS and
 * Windows, a sleep that begins in the middle of a task looks like a stall.
 */
const stallMsMax = 15_000;
/**
 * Some machines get and lose addresses all the time, with their containers or a bad cable. While each change was reported, no silent member
 * would ever be found to have failed.
 */
const changesRate = { burst: 4, perSecond: 1 / 30 };

export class InterruptionMonitor {
  readonly #clock: Clock;
  readonly #uptimeMs: () => number;
  readonly #busyMs: () => number;
  readonly #addresses: () => string;
  readonly #onInterrupted: (hasSlept: boolean) => void;
  readonly #onMoved: () => void;
  readonly #changes = new TokenBucket(changesRate);
  #cancel: (() => void) | undefined;

  constructor({ clock, onInterrupted, onMoved, ...system }: InterruptionMonitorDeps) {
    this.#clock = clock;
    this.#onInterrupted = onInterrupted;
    this.#onMoved = onMoved;
    this.#uptimeMs = system.uptimeMs ?? (() => uptime() * 1_000);
    this.#busyMs = system.busyMs ?? (() => performance.eventLoopUtilization().active);
    this.#addresses = system.addresses ?? readAddresses;
  }

  start(): void {
    let beforeMs = this.#uptimeMs();
    let busyBeforeMs = this.#busyMs();
    let reported = this.#addresses();
    let seen = reported;
    this.#cancel = onTick(this.#clock, () => {
      const nowMs = this.#uptimeMs();
      const addresses = this.#addresses();
      const busyMs = this.#busyMs();
      const hasSlept = isSleep(nowMs - beforeMs, busyMs - busyBeforeMs);
      const hasChanged = addresses !== reported && this.#changes.take(this.#clock.monotonicMs());
      beforeMs = nowMs;
      busyBeforeMs = busyMs;
      if (hasSlept || addresses !== seen) this.#onMoved();
      seen = addresses;
      if (!hasSlept && !hasChanged) return;
      reported = addresses;
      this.#onInterrupted(hasSlept);
    });
  }

  stop(): void {
    this.#cancel?.();
  }
}

/** Judges the time between two ticks, of which the event loop was busy for `busyMs`. */
function isSleep(gapMs: number, busyMs: number): boolean {
  return gapMs >= stallMsMax || gapMs - Math.max(tickMs, busyMs) >= sleptMsMin;
}

/** Without link-local addresses, which come and go with the containers of a machine. */
function readAddresses(): string {
  const all = Object.values(networkInterfaces()).flatMap((found) => found ?? []);
  const used = all.map(({ address }) => address).filter((address) => !isLinkLocal(address));
  return used.toSorted().join(" ");
}
