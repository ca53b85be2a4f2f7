/**
 * Gathers this node's events into gossip messages, and keeps those within the rate limit.
 *
 * 1. Events are accepted, and leave, in the order of the calls.
 * 2. An event is accepted once it is in the next message, so a crash loses at most one bundle of accepted events.
 * 3. That message leaves when the rate allows it, and it is full or has lingered since the last one: briefly after a single event, and
 *    longer after a bundle.
 */
import { Alarm } from "../../../core/alarm.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { Clock } from "../../../core/ports.ts";
import { IntervalTokenBucket } from "../../../core/token-bucket.ts";
import { bundledBytes } from "./bundle.ts";
import type { UserEvent } from "./event.ts";
import { eventLimits } from "./limits.ts";

type OutboxDeps = {
  readonly clock: Clock;
  /** Asked again when a message leaves, since an older member may have come meanwhile. */
  mayBundle(): boolean;
  onAccepted(event: UserEvent): void;
  /** Sends one message, and never rejects. */
  send(events: readonly UserEvent[]): Promise<void>;
};

type Draft = Omit<UserEvent, "sentAtMs">;
type Waiter = { readonly event: Draft; readonly accepted: PromiseWithResolvers<void> };

export class Outbox {
  readonly #deps: OutboxDeps;
  readonly #alarm: Alarm;
  readonly #rate = new IntervalTokenBucket(
    eventLimits.publishBurst,
    1_000 / eventLimits.publishPerSecond,
  );
  /** Each is a request under way, so the API bounds their number. */
  readonly #waiters = new Set<Waiter>();
  readonly #accepted: UserEvent[] = [];
  #acceptedBytes = 0;
  #lingersUntilMs = -Infinity;
  #sent = Promise.resolve();
  #isStopped = false;

  constructor(deps: OutboxDeps) {
    this.#deps = deps;
    this.#alarm = new Alarm(deps.clock, () => this.#advance());
  }

  /** Resolves when the event is accepted. If it rejects, with the signal's reason or `SHUTTING_DOWN`, the event is never sent. */
  async add(event: Draft, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    if (this.#isStopped) throw stoppingError();
    const waiter: Waiter = { event, accepted: Promise.withResolvers() };
    this.#waiters.add(waiter);
    this.#advance();
    if (!this.#waiters.has(waiter)) return;
    const withdraw = (): void => {
      this.#waiters.delete(waiter);
      waiter.accepted.reject(signal!.reason);
    };
    signal?.addEventListener("abort", withdraw);
    await waiter.accepted.promise.finally(() => signal?.removeEventListener("abort", withdraw));
  }

  /** Sends the accepted events regardless of the rate, which the larger burst of receivers allows for. */
  stop(): Promise<void> {
    this.#isStopped = true;
    this.#alarm.stop();
    for (const { accepted } of this.#waiters) accepted.reject(stoppingError());
    this.#waiters.clear();
    while (this.#accepted.length > 0) this.#sendNext();
    return this.#sent;
  }

  #advance(): void {
    for (this.#accept(); this.#accepted.length > 0; this.#accept()) {
      const nowMs = this.#deps.clock.monotonicMs();
      const mayGrow = this.#waiters.size === 0 && this.#deps.mayBundle();
      if (!this.#rate.has(nowMs)) return this.#alarm.at(this.#rate.nextMs);
      if (mayGrow && nowMs < this.#lingersUntilMs) return this.#alarm.at(this.#lingersUntilMs);
      this.#rate.take(nowMs);
      this.#sendNext();
    }
  }

  #accept(): void {
    for (const waiter of this.#waiters) {
      const bytes = bundledBytes(waiter.event);
      if (this.#accepted.length > 0 && !this.#hasRoom(bytes)) return;
      // It gets its time only now, so that a long wait cannot make it too old.
      const event = { ...waiter.event, sentAtMs: this.#deps.clock.wallMs() };
      this.#waiters.delete(waiter);
      this.#accepted.push(event);
      this.#acceptedBytes += bytes;
      this.#deps.onAccepted(event);
      waiter.accepted.resolve();
    }
  }

  #hasRoom(bytes: number): boolean {
    return (
      this.#deps.mayBundle() &&
      this.#accepted.length < eventLimits.bundleEventsMax &&
      this.#acceptedBytes + bytes <= eventLimits.dataBytesMax
    );
  }

  #sendNext(): void {
    const events = this.#accepted.splice(0, this.#deps.mayBundle() ? Infinity : 1);
    for (const event of events) this.#acceptedBytes -= bundledBytes(event);
    this.#sent = this.#deps.send(events);
    const lingerMs = events.length > 1 ? eventLimits.streamLingerMs : eventLimits.lingerMs;
    this.#lingersUntilMs = this.#deps.clock.monotonicMs() + lingerMs;
  }
}

function stoppingError(): CoterieError {
  return new CoterieError("SHUTTING_DOWN", "the daemon is stopping");
}
