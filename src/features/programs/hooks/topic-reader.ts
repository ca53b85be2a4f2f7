import { EventQueue } from "../../network/events/event-queue.ts";
import { feature as eventsFeature } from "../../network/events/index.ts";
import { eventMessage, topicParam } from "../../network/events/routes.ts";
import { apiOf, type FeatureContext } from "../../framework/feature.ts";
import type { EventReader, ReaderOptions } from "./event-reader.ts";

/** Messages of a topic. They are not stored, so the position only says how many the hook has missed if the daemon stops now. */
export class TopicReader implements EventReader {
  readonly close: () => void;
  readonly #topic: string;
  readonly #queue = new EventQueue();
  #missed: number;
  #read = 0;

  constructor(context: FeatureContext, { settings, position, onSkip }: ReaderOptions) {
    const { topic = "" } = settings;
    this.#topic = topic;
    this.#missed = Number(position) || 0;
    this.close = apiOf(context, eventsFeature).listen(topic, this.#queue, (isQueued) => {
      if (!isQueued && this.#missed++ === 0)
        context.log.warn("a hook is too slow for its topic, and misses messages", { topic });
      onSkip();
    });
  }

  get position(): string {
    return String(this.#missed + this.#queue.length);
  }

  get loss(): { readonly missed?: number } {
    return this.#missed === 0 ? {} : { missed: this.#missed };
  }

  forgetLoss(): void {
    this.#missed = 0;
  }

  async read(max: number, signal: AbortSignal): Promise<readonly string[]> {
    topicParam({ topic: this.#topic }); // A hook with an invalid topic shows as failing.
    const events = await this.#queue.peek(max, signal);
    this.#read = events.length;
    return events.map((event) => JSON.stringify({ event: "event", ...eventMessage(event) }));
  }

  confirm(): void {
    this.#queue.remove(this.#read);
  }
}
