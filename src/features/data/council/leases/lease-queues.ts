/**
 * Grants each lease in the order in which its waiters arrived. The order is a register of its own, since a write to the lease's register
 * would count as a renewal. It only decides who tries next, so no state of it can give a lease two holders, and a member that ignores it,
 * as 0.9.0 does, is merely unfair.
 *
 * Waiters write nothing while they wait. One that has died shows by leaving the free lease alone: a waiter takes that after
 * `leaseTurnMs` for each one ahead of it, and removes those.
 */
import { type Static, Type } from "typebox";
import { Check } from "typebox/schema";
import { setBounded } from "../../../../core/bounded-map.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import type { PeerId } from "../../../../core/ports.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { councilLimits } from "../limits.ts";
import { registerKey } from "../register.ts";
import type { FreeLease, Lease, LeaseCouncil, Leases } from "./leases.ts";

export const WaiterId = Type.String({
  pattern: "^[\\w-]{1,64}$",
  description: "a random id that the waiter chooses",
});

const Waiter = Type.Object({ id: WaiterId, peer: Type.String({ maxLength: 128 }) });
export type Waiter = Static<typeof Waiter>;
const Waiters = Type.Array(Waiter, { maxItems: councilLimits.waitersMax });

type Queue = { readonly waiters: readonly Waiter[]; readonly ageMs: number };

type LeaseQueuesDeps = Pick<FeatureContext, "clock" | "log"> & {
  readonly leases: Leases;
  readonly self: PeerId;
  nameOf(peer: PeerId): string;
  /** Calls `onWake` on the waiter's member. */
  wake(waiter: Waiter): Promise<unknown>;
};

export class LeaseQueues {
  readonly #deps: LeaseQueuesDeps;
  /** Of the calls of `wait` that are under way, by the waiter's id. */
  readonly #alarms = new Map<string, AbortController>();
  /** Since when each waiter has seen the same turn unused. */
  readonly #unused = new Map<string, { readonly turn: string; readonly sinceMs: number }>();
  /** By the lease's token. The work starts meanwhile, but a release waits, so that the next try does not find the holder ahead. */
  readonly #removals = new Map<string, Promise<void>>();
  #sleepers = 0;

  constructor(deps: LeaseQueuesDeps) {
    this.#deps = deps;
  }

  /** As `Leases.acquire`, but also throws `CONFLICT` while it is the turn of another waiter than `id`. */
  async acquire(council: LeaseCouncil, name: string, ttlMs: number, id?: string): Promise<Lease> {
    const { leases, nameOf } = this.#deps;
    const queue = await readQueue(council, name);
    const place = queue.waiters.findIndex((waiter) => waiter.id === id);
    const ahead = place < 0 ? queue.waiters : queue.waiters.slice(0, place);
    const lease = await leases.acquire(council, name, ttlMs, (free) => {
      const [first] = ahead;
      if (first === undefined) return;
      if (this.#unusedMs(queue, free, id) >= ahead.length * councilLimits.leaseTurnMs) return;
      throw new CoterieError("CONFLICT", `${name} goes to a waiter on ${nameOf(first.peer)} first`);
    });
    const done = [...ahead.map((waiter) => waiter.id), ...(id === undefined ? [] : [id])];
    if (done.length > 0) {
      const removal = this.#orLog(this.#remove(council, name, done));
      this.#removals.set(lease.token, removal);
      void removal.then(() => this.#removals.delete(lease.token));
    }
    return lease;
  }

  /** As `Leases.release`, and wakes the first waiter. */
  async release(council: LeaseCouncil, name: string, token: string): Promise<void> {
    await Promise.all([this.#deps.leases.release(council, name, token), this.#removals.get(token)]);
    void this.#orLog(readQueue(council, name).then(({ waiters }) => this.#wakeFirst(waiters)));
  }

  /**
   * Joins the queue unless the waiter is in it, and waits for its turn, but at most `leaseWaitMs`. Returns how much longer it should
   * pause by itself before it tries to acquire the lease. If the signal aborts, the waiter leaves.
   */
  async wait(
    council: LeaseCouncil,
    name: string,
    id: string,
    signal: AbortSignal,
  ): Promise<number> {
    const { clock, leases } = this.#deps;
    const { leaseWaitMs, pausePerWaiterMs, wakeable } = councilLimits;
    const alarm = new AbortController();
    this.#alarms.set(id, alarm); // A release during the reads below must not be missed.
    try {
      const place = (await this.#join(council, name, id)).findIndex((waiter) => waiter.id === id);
      if (place >= wakeable.perLease) return Math.min(leaseWaitMs, place * pausePerWaiterMs);
      if (place === 0 && !(await leases.read(council, name))?.leftMs) return 0;
      if (place < 0 || this.#sleepers >= wakeable.perDaemon) return leaseWaitMs;
      this.#sleepers++;
      const woken = AbortSignal.any([signal, alarm.signal]);
      await clock.sleep(leaseWaitMs, woken).catch(() => undefined); // It was woken.
      this.#sleepers--;
      return 0;
    } finally {
      this.#alarms.delete(id);
      if (signal.aborted) await this.leave(council, name, id);
    }
  }

  leave(council: LeaseCouncil, name: string, id: string): Promise<void> {
    return this.#remove(council, name, [id]);
  }

  onWake(id: string): void {
    this.#alarms.get(id)?.abort();
  }

  /** Returns the waiters, which lack this one if the queue is full. */
  async #join(council: LeaseCouncil, name: string, id: string): Promise<readonly Waiter[]> {
    const canJoin = (waiters: readonly Waiter[]): boolean =>
      waiters.length < councilLimits.waitersMax && waiters.every((waiter) => waiter.id !== id);
    const { waiters } = await readQueue(council, name);
    if (!canJoin(waiters)) return waiters;
    return changeQueue(council, name, (now) =>
      canJoin(now) ? [...now, { id, peer: this.#deps.self }] : now,
    );
  }

  async #remove(council: LeaseCouncil, name: string, ids: readonly string[]): Promise<void> {
    for (const id of ids) this.#unused.delete(id);
    const stays = ({ id }: Waiter): boolean => !ids.includes(id);
    this.#wakeFirst(await changeQueue(council, name, (waiters) => waiters.filter(stays)));
  }

  #wakeFirst([first]: readonly Waiter[]): void {
    if (first === undefined) return;
    if (first.peer === this.#deps.self) this.onWake(first.id);
    else void this.#orLog(this.#deps.wake(first));
  }

  /** Returns how long the first waiter has left the lease alone. A waiter counts by itself, since each arrival resets the queue's age. */
  #unusedMs({ waiters, ageMs }: Queue, free: FreeLease, id: string | undefined): number {
    if (id === undefined) return Math.min(ageMs, free.forMs);
    const nowMs = this.#deps.clock.monotonicMs();
    const turn = `${waiters[0]?.id} ${free.lastChange}`;
    const seen = this.#unused.get(id);
    if (seen?.turn === turn) return nowMs - seen.sinceMs;
    setBounded(this.#unused, id, { turn, sinceMs: nowMs }, councilLimits.registersMax);
    return 0;
  }

  /** A failure only delays the next waiter, which asks again by itself. */
  async #orLog(work: Promise<unknown>): Promise<void> {
    await work.catch((error: unknown) => {
      const reason = toCoterieError(error).message;
      this.#deps.log.debug("the next waiter for a lease may be delayed", { reason });
    });
  }
}

async function readQueue({ proposer }: LeaseCouncil, name: string): Promise<Queue> {
  const { register, ageMs } = await proposer.read(registerKey("queue", name));
  return { waiters: parseWaiters(register.value), ageMs };
}

/** `change` either adds or removes waiters. An empty queue is deleted. */
async function changeQueue(
  { proposer }: LeaseCouncil,
  name: string,
  change: (waiters: readonly Waiter[]) => readonly Waiter[],
): Promise<readonly Waiter[]> {
  const { register } = await proposer.change(registerKey("queue", name), ({ value }) => {
    const before = parseWaiters(value);
    const after = change(before);
    if (after.length === before.length) return undefined;
    return after.length === 0 ? null : JSON.stringify(after);
  });
  return parseWaiters(register.value);
}

/** Any member can write a register, and one that is malformed holds no waiters. */
function parseWaiters(value: string | null): readonly Waiter[] {
  try {
    const waiters: unknown = JSON.parse(value ?? "[]");
    return Check(Waiters, waiters) ? waiters : [];
  } catch {
    return [];
  }
}
