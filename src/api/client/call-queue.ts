/**
 * Decides when a client's calls may start, so that a burst waits instead of overloading the node. Calls start in the order in which they
 * were made, with one exception: while a kind has all its places taken, calls of other kinds pass it. Otherwise a backlog of writes could
 * delay the renewal of a lease until it expires.
 */
import { apiLimits } from "../limits.ts";

/** The noun of a route's name, such as `kv` or `events`. Waits for a lease are long, and must leave places for its holder. */
export function kindOf(route: string): string {
  if (route.endsWith("/waiters/{waiter}")) return "waiters";
  const from = route.indexOf("/v1/") + "/v1/".length;
  const to = route.indexOf("/", from);
  return route.slice(from, to < 0 ? undefined : to);
}

/** `number` rises with each call that is made. */
export type QueuedCall = { readonly kind: string; readonly number: number };

type Lane<Call> = { waiting: (Call | undefined)[]; next: number; open: number };

export class CallQueue<Call extends QueuedCall> {
  readonly #lanes = new Map<string, Lane<Call>>();
  readonly #waiting = new Set<Call>();
  #open = 0;

  get waiting(): number {
    return this.#waiting.size;
  }

  add(call: Call): void {
    this.#waiting.add(call);
    this.#laneOf(call).waiting.push(call);
  }

  /** Puts calls that were taken and released back in their places. */
  putBack(calls: readonly Call[]): void {
    const all = [...calls, ...this.clear()].toSorted((a, b) => a.number - b.number);
    for (const call of all) this.add(call);
  }

  /** Returns false if the call was not waiting. */
  withdraw(call: Call): boolean {
    const wasWaiting = this.#waiting.delete(call);
    if (this.#waiting.size === 0) this.clear();
    return wasWaiting;
  }

  /** Removes and returns all waiting calls. */
  clear(): Call[] {
    const calls = [...this.#waiting];
    this.#waiting.clear();
    for (const lane of this.#lanes.values()) Object.assign(lane, { waiting: [], next: 0 });
    return calls;
  }

  /** Returns the earliest call that may start. It holds its place until `release`. */
  take(): Call | undefined {
    if (this.#waiting.size === 0 || this.#open >= apiLimits.openCallsMax) return undefined;
    let first: Call | undefined;
    for (const lane of this.#lanes.values()) {
      const call = lane.open < apiLimits.openCallsOfKindMax ? this.#firstOf(lane) : undefined;
      if (call !== undefined && call.number < (first?.number ?? Infinity)) first = call;
    }
    if (first === undefined) return undefined;
    this.#waiting.delete(first);
    this.#laneOf(first).open++;
    this.#open++;
    return first;
  }

  release(call: Call): void {
    this.#laneOf(call).open--;
    this.#open--;
  }

  #laneOf({ kind }: Call): Lane<Call> {
    return this.#lanes.getOrInsertComputed(kind, () => ({ waiting: [], next: 0, open: 0 }));
  }

  /** Skips the calls that were taken or withdrawn. `shift` would copy a long array each time. */
  #firstOf(lane: Lane<Call>): Call | undefined {
    const { waiting } = lane;
    while (lane.next < waiting.length && !this.#waiting.has(waiting[lane.next]!))
      waiting[lane.next++] = undefined;
    if (lane.next * 2 > waiting.length) {
      lane.waiting = waiting.slice(lane.next);
      lane.next = 0;
    }
    return lane.waiting[lane.next];
  }
}
