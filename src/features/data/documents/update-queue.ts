/** The updates that an editor has made under one client id and that the daemon has not confirmed, in order. */
import * as Y from "yjs";
import {
  hasInsertion,
  type IdRange,
  RangeIndex,
  readUpdate,
  type Run,
} from "../../../crdt/yjs/text-runs.ts";

/** Updates are sent together up to this size. */
const sentBytesMax = 128 * 1024;

/** An update, with the client's clock before and after it. */
type QueuedUpdate = { readonly update: Uint8Array; readonly from: number; readonly to: number };

export type UpdateRequest = { readonly update: Uint8Array; confirm(): void };

export class UpdateQueue {
  readonly #client: number;
  #updates: QueuedUpdate[] = [];
  /** The clocks at which unanswered requests end. The daemon applies all of a request or none, and possibly after the editor gave up. */
  #unanswered: number[] = [];

  constructor(client: number) {
    this.#client = client;
  }

  get isEmpty(): boolean {
    return this.#updates.length === 0;
  }

  push(update: Uint8Array, { beforeState, afterState }: Y.Transaction): void {
    const [from = 0, to = 0] = [beforeState.get(this.#client), afterState.get(this.#client)];
    this.#updates.push({ update, from, to });
  }

  /** Undefined if the queue is empty. */
  nextRequest(): UpdateRequest | undefined {
    let bytes = 0;
    const fits = ({ update }: QueuedUpdate): boolean => (bytes += update.length) <= sentBytesMax;
    const end = this.#updates.findIndex((each, index) => !fits(each) && index > 0);
    const sent = this.#updates.slice(0, end < 0 ? undefined : end);
    const last = sent.at(-1);
    if (last === undefined) return undefined;
    this.#unanswered.push(last.to);
    return {
      update: Y.mergeUpdates(sent.map(({ update }) => update)),
      confirm: () => {
        this.#updates.splice(0, this.#updates.indexOf(last) + 1);
        this.#unanswered = [];
      },
    };
  }

  /** Records that the last request has changed nothing. */
  onRefused(): void {
    this.#unanswered.pop();
  }

  /** True if an unanswered request has this inserted run. */
  wasSent({ clock }: Run): boolean {
    return this.#unanswered.some((end) => clock < end);
  }

  /** Returns the queued insertions and deletions. */
  read(): { inserted: RangeIndex<Run>; deleted: RangeIndex<IdRange> } {
    const all = this.#updates.map(({ update }) => readUpdate(update));
    return {
      inserted: new RangeIndex(all.flatMap(({ inserted }) => inserted)),
      deleted: new RangeIndex(all.flatMap(({ deleted }) => deleted)),
    };
  }

  /** True if an update of the daemon has another editor's text under ids that the queue needs. */
  clashesWith(update: Uint8Array): boolean {
    const end = Y.parseUpdateMeta(update).to.get(this.#client) ?? 0;
    if (end <= (this.#updates[0]?.from ?? end)) return false;
    return end > this.#arrivedUpTo(new RangeIndex(readUpdate(update).inserted));
  }

  /** Removes the insertions that the daemon's document has. Deletions can stay, since repeating them does no harm. */
  removeArrived(theirs: RangeIndex<Run>): void {
    const clock = this.#arrivedUpTo(theirs);
    this.#updates = this.#updates.filter(({ from }) => from >= clock);
    // If another editor has used the next clock, no further request has arrived or ever will.
    if (theirs.find({ client: this.#client, clock }) !== undefined) this.#unanswered = [];
  }

  /** Returns the clock up to which the text of the client in `theirs` is confirmed, or is that of an unanswered request. */
  #arrivedUpTo(theirs: RangeIndex<Run>): number {
    const missing = this.#updates.find(({ update }) => {
      return !theirs.cut(readUpdate(update).inserted).every((part) => hasInsertion(theirs, part));
    });
    const end = this.#unanswered.findLast((clock) => clock <= (missing?.from ?? clock));
    return Math.max(end ?? 0, this.#updates[0]?.from ?? 0);
  }
}
