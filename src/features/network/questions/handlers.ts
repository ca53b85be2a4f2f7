/** The handlers of this node, and the questions that they are working on. */
import { raceSignal, withDeadline } from "../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { Clock, PeerId } from "../../../core/ports.ts";
import type { UserEvent } from "../events/event.ts";
import { questionLimits } from "./limits.ts";
import { errorMessage, type Message, type MessageOf } from "./protocol.ts";

/** The signal aborts when nobody waits for the answer any more. */
export type Handler = (question: UserEvent, signal: AbortSignal) => Promise<Uint8Array>;

type Registered = {
  readonly topic: string;
  readonly handle: Handler;
  /** By the asker and its id for the question. */
  readonly open: Map<string, AbortController>;
};

export class Handlers {
  readonly #clock: Clock;
  #all: readonly Registered[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the function that removes it. The newest handler of a topic answers, so a program can start before its predecessor ends. */
  add(topic: string, handle: Handler): () => void {
    const added: Registered = { topic, handle, open: new Map() };
    this.#all = [...this.#all, added];
    return () => {
      this.#all = this.#all.filter((each) => each !== added);
      const reason = new CoterieError("ABORTED", "its handler ended before it answered");
      for (const question of added.open.values()) question.abort(reason);
    };
  }

  /** Resolves with the reply, or with undefined if the asker no longer waits. Never rejects. */
  async reply(author: PeerId, asked: MessageOf<"ask">): Promise<Message | undefined> {
    const { id, topic, sentAtMs, withinMs, data = new Uint8Array() } = asked;
    const handler = this.#all.findLast((each) => each.topic === topic);
    const refuse = (code: "NOT_FOUND" | "OVERLOADED", text: string): Message =>
      errorMessage(id, new CoterieError(code, text));
    if (!handler) return refuse("NOT_FOUND", `it has no handler for ${JSON.stringify(topic)}`);
    const { handle, open } = handler;
    const key = `${author} ${id}`;
    if (open.has(key)) return undefined;
    if (open.size >= questionLimits.openMax)
      return refuse("OVERLOADED", `its handler has ${open.size} unanswered questions`);
    const ended = new AbortController();
    open.set(key, ended);
    const work = async (signal: AbortSignal): Promise<Message | undefined> => {
      try {
        const answer = await raceSignal(handle({ topic, author, sentAtMs, data }, signal), signal);
        return { kind: "answer", id, data: answer };
      } catch (thrown) {
        if (!signal.aborted) return errorMessage(id, toCoterieError(thrown));
        const reason = toCoterieError(signal.reason);
        return reason.code === "TIMEOUT" ? undefined : errorMessage(id, reason);
      }
    };
    return withDeadline(this.#clock, withinMs, ended.signal, work).finally(() => open.delete(key));
  }

  cancel(author: PeerId, id: string): void {
    const reason = new CoterieError("TIMEOUT", "the asker no longer waits");
    for (const { open } of this.#all) open.get(`${author} ${id}`)?.abort(reason);
  }
}
