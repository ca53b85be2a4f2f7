import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { defaultNamespace } from "../../../core/ids.ts";
import { currentCursor, ReportedEvents, type WatchedKey, watchKeys } from "../../../crdt/watch.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { openNamespace, type OpenNamespace } from "../../framework/namespace-resolver.ts";
import type { EventReader, ReaderOptions } from "./event-reader.ts";
import { hookLimits } from "./limits.ts";

const lossMark = " lost";

/**
 * Changes of keys, from the change feed. The position is a cursor, and a mark if one was refused. The hook then gets all keys again, and the
 * first of them has `reset`.
 */
export class ChangeReader implements EventReader {
  loss: { readonly missedDeletions?: true };
  readonly #context: FeatureContext;
  readonly #options: ReaderOptions;
  readonly #reported = new ReportedEvents();
  #cursor: string;
  #read: readonly WatchedKey[] = [];

  constructor(context: FeatureContext, options: ReaderOptions) {
    const { position } = options;
    this.#context = context;
    this.#options = options;
    this.#cursor = position?.replace(lossMark, "") ?? currentCursor(this.#open().state);
    this.loss = position?.endsWith(lossMark) ? { missedDeletions: true } : {};
  }

  get position(): string {
    return this.loss.missedDeletions ? this.#cursor + lossMark : this.#cursor;
  }

  async read(max: number, signal: AbortSignal): Promise<readonly string[]> {
    for (;;) {
      try {
        return await this.#next(max, signal);
      } catch (error) {
        if (toCoterieError(error).code !== "BAD_CURSOR") throw error;
        this.#context.log.warn("the position of a hook is lost; it gets all keys again");
        this.#cursor = "0";
        this.loss = { missedDeletions: true };
        this.#options.onSkip();
      }
    }
  }

  confirm(): void {
    this.#cursor = this.#read.at(-1)?.id ?? this.#cursor;
    this.#reported.add(this.#read);
  }

  forgetLoss(): void {
    this.loss = {};
  }

  #open(): OpenNamespace {
    const { namespace: ns = defaultNamespace } = this.#options.settings;
    return openNamespace(this.#context, { ns });
  }

  async #next(max: number, signal: AbortSignal): Promise<readonly string[]> {
    const open = this.#open();
    const { prefix = "", types } = this.#options.settings;
    const isReset = this.#cursor === "0";
    const options = {
      prefix,
      cursor: this.#cursor,
      types: types && new Set(types),
      reported: this.#reported,
      limit: max,
      onPageRead: (cursor: string) => {
        if (isReset) return; // The cursor stays until an event has told of the reset.
        this.#cursor = cursor;
        this.#options.onSkip(hookLimits.saveDelayMs);
      },
    };
    for await (const page of watchKeys(open, open.namespace, options, open.until(signal))) {
      this.#read = page;
      return this.#read.map(({ data }, index) => {
        const reset = isReset && index === 0 ? '"reset":true,' : "";
        return `{"event":"change",${reset}${data.slice(1)}`;
      });
    }
    throw new CoterieError("ABORTED", "the change feed has ended");
  }
}
