/** Handlers in other programs, which read their questions from a stream and send each answer in a request. */
import { BoundedQueue } from "../../../core/bounded-queue.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { Random } from "../../../core/ports.ts";
import type { UserEvent } from "../events/event.ts";
import type { Handlers } from "./handlers.ts";
import { questionLimits } from "./limits.ts";

/** Without `question`, it says that nobody waits for that answer any more. */
export type HandlerItem = { readonly id: string; readonly question?: UserEvent };

export class ProgramHandlers {
  readonly #handlers: Handlers;
  readonly #random: Random;
  readonly #open = new Map<string, PromiseWithResolvers<Uint8Array>>();

  constructor(handlers: Handlers, random: Random) {
    this.#handlers = handlers;
    this.#random = random;
  }

  /** The program is the topic's handler for as long as it reads. */
  async *read(topic: string, signal: AbortSignal): AsyncGenerator<HandlerItem, void> {
    const items = new BoundedQueue<HandlerItem>(2 * questionLimits.openMax);
    const remove = this.#handlers.add(topic, (question, ended) => {
      // Random, so that an answer from before a restart fits no later question.
      const id = this.#random.bytes(16).toHex();
      if (!items.put({ id, question }))
        throw new CoterieError("OVERLOADED", "its handler does not read its questions");
      const answer = Promise.withResolvers<Uint8Array>();
      this.#open.set(id, answer);
      ended.addEventListener("abort", () => {
        if (this.#open.delete(id)) items.put({ id });
      });
      return answer.promise;
    });
    try {
      for (;;) yield await items.take(signal);
    } finally {
      remove();
    }
  }

  /** Throws `NOT_FOUND` if nobody waits for it. */
  settle(id: string, result: Uint8Array | CoterieError): void {
    const answer = this.#open.get(id);
    if (answer === undefined)
      throw new CoterieError("NOT_FOUND", "the question is already answered, or has ended");
    this.#open.delete(id);
    if (result instanceof CoterieError) answer.reject(result);
    else answer.resolve(result);
  }
}
