/**
 * Asks members whether they have single entries on disk. A member gets one question at a time, and
 * the writes that arrive meanwhile share the next one, and so its flush.
 */
import type { PeerId } from "../core/ports.ts";
import type { DataSet } from "./data-set.ts";
import { deliveryId, encodeDelivery } from "./deliveries.ts";
import { durabilityLimits } from "./limits.ts";
import { askEntries, type AskState } from "./state-questions.ts";

type AskMember = (data: DataSet, peer: PeerId, question: Uint8Array) => Promise<Uint8Array>;

type Inquiry = {
  readonly data: DataSet;
  /** Each is a result of `describeEntry`. */
  readonly entries: readonly Uint8Array[];
  /** Batches of the public state that go with the question. */
  readonly bundles: readonly Uint8Array[];
  /** Returns false once the write no longer waits. */
  readonly isWanted: () => boolean;
};
type Queued = Inquiry & PromiseWithResolvers<readonly Uint8Array[]>;
type Part = { readonly inquiry: Queued; readonly asked: readonly Uint8Array[] };

export class EntryQuestions {
  readonly #ask: AskMember;
  /** A member has a queue while a question to it is under way. */
  readonly #queues = new Map<PeerId, Set<Queued>>();

  constructor(ask: AskMember) {
    this.#ask = ask;
  }

  /** Resolves with the entries that the member lacks, or that did not fit into the question. */
  unconfirmed(peer: PeerId, inquiry: Inquiry): Promise<readonly Uint8Array[]> {
    const queued = { ...inquiry, ...Promise.withResolvers<readonly Uint8Array[]>() };
    const queue = this.#queues.get(peer);
    if (queue === undefined) void this.#drain(peer, new Set([queued]));
    else queue.add(queued);
    return queued.promise;
  }

  async #drain(peer: PeerId, queue: Set<Queued>): Promise<void> {
    this.#queues.set(peer, queue);
    await Promise.resolve(); // The other writes of the same batch join the first question.
    for (const first of queue) {
      if (first.isWanted()) await this.#send(first.data, peer, takeParts(queue, first.data));
      else first.resolve(first.entries);
      queue.delete(first);
    }
    this.#queues.delete(peer);
  }

  async #send(data: DataSet, peer: PeerId, parts: readonly Part[]): Promise<void> {
    const bundles = new Set(parts.flatMap(({ inquiry }) => inquiry.bundles));
    const ask: AskState = (question) =>
      bundles.size === 0
        ? this.#ask(data, peer, question)
        : this.#ask({ ...data, id: deliveryId }, peer, encodeDelivery(question, bundles));
    try {
      const answers = await askEntries(
        ask,
        parts.flatMap(({ asked }) => asked),
      );
      for (const { inquiry, asked } of parts) {
        const has = answers.splice(0, asked.length);
        inquiry.resolve(inquiry.entries.filter((_, at) => has[at] !== true));
      }
    } catch (error) {
      for (const { inquiry } of parts) inquiry.reject(error);
    }
  }
}

/** Removes as many inquiries about one data set from the queue as fill a question. */
function takeParts(queue: Set<Queued>, { id }: DataSet): Part[] {
  const parts: Part[] = [];
  let room: number = durabilityLimits.questionBytes;
  for (const inquiry of queue) {
    if (room <= 0) break;
    if (inquiry.data.id !== id) continue;
    const asked: Uint8Array[] = [];
    for (const entry of inquiry.entries) {
      if (room <= 0) break;
      asked.push(entry);
      room -= entry.length;
    }
    queue.delete(inquiry);
    parts.push({ inquiry, asked });
  }
  return parts;
}
