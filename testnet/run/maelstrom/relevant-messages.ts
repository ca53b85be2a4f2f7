/** Chooses the few messages that can explain a failure, from a journal that may have hundreds of thousands. */
import type { Operation } from "../../judge/checkers/history.ts";
import { clientName, isClient, type JournalEntry } from "./message-journal.ts";

const operationsMax = 4;
const consequencesMax = 12;
const consequencesMsMax = 3_000;
const lastMessagesMax = 20;

/** Follows one operation: its requests and replies, and the first messages that may result from them. */
class Trace {
  readonly #operation: Operation;
  /** When the operation could first have influenced each node or service. */
  readonly #reachedMs = new Map<string, number>();
  #consequences = 0;

  constructor(operation: Operation) {
    this.#operation = operation;
  }

  includes({ from, to, sentMs, endMs, isLost }: JournalEntry): boolean {
    const { process, startTime = 0, endTime = startTime + consequencesMsMax } = this.#operation;
    if (sentMs < startTime) return false;
    if (isClient(from) || isClient(to)) {
      // The times of a history are rounded down.
      if (![from, to].includes(clientName(process)) || sentMs >= endTime + 1) return false;
    } else if (
      sentMs < (this.#reachedMs.get(from) ?? Infinity) ||
      sentMs > startTime + consequencesMsMax
    ) {
      return false;
    }
    // A node that floods its client must not fill the picture either.
    if (++this.#consequences > (isClient(to) ? 2 : 1) * consequencesMax) return false;
    if (!isLost && !this.#reachedMs.has(to)) this.#reachedMs.set(to, endMs);
    return true;
  }
}

export async function firstMessages(
  journal: AsyncIterable<JournalEntry>,
  count: number,
): Promise<JournalEntry[]> {
  const first: JournalEntry[] = [];
  for await (const entry of journal) if (first.push(entry) === count) break;
  return first;
}

/** Returns the messages around the operations that a check has cited, or else the last ones. */
export async function relevantMessages(
  journal: AsyncIterable<JournalEntry>,
  cited: readonly Operation[],
): Promise<JournalEntry[]> {
  const traces = cited.slice(0, operationsMax).map((operation) => new Trace(operation));
  const traced: JournalEntry[] = [];
  const last: JournalEntry[] = [];
  for await (const entry of journal) {
    const including = traces.filter((trace) => trace.includes(entry));
    if (including.length > 0) traced.push(entry);
    if (last.push(entry) > lastMessagesMax) last.shift();
  }
  return traced.length > 0 ? traced : last;
}
