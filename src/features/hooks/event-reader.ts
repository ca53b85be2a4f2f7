/**
 * Where the events of a hook come from. A reader waits for events and returns them again until they are confirmed, in their latest
 * state: so a command that failed gets what is true when it is tried again.
 */
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { defaultNamespace } from "../../core/ids.ts";
import { currentCursor, ReportedExpiries, type WatchedKey, watchKeys } from "../../crdt/watch.ts";
import type { FeatureContext } from "../feature.ts";
import { currentHealth, isHealthy } from "../health/health-facts.ts";
import { FolderReader } from "./folder-reader.ts";
import { hookLimits } from "./limits.ts";
import { MemberReader } from "./member-reader.ts";
import type { HookSettings } from "./routes.ts";
import { TopicReader } from "./topic-reader.ts";
import { openNamespace, type OpenNamespace } from "../namespace-resolver.ts";

export interface EventReader {
  /** Which events are confirmed, as text that is saved over restarts. */
  readonly position: string;
  /** Waits for events and returns at most `max`, each as JSON text on one line. */
  read(max: number, signal: AbortSignal): Promise<readonly string[]>;
  /** What was read last is done. */
  confirm(): void;
  /** Events that reached this node, and that the hook will never get. It can be set to 0. */
  missed?: number;
  close?(): void;
}

export type ReaderOptions = {
  readonly settings: HookSettings;
  /** Where to continue; from now on if undefined. */
  readonly position: string | undefined;
  /** Called when the position has changed without a run, as it does past events that are not for this hook. */
  readonly onSkip: () => void;
};

export function createReader(context: FeatureContext, options: ReaderOptions): EventReader {
  const { event } = options.settings;
  if (event === "change") return new ChangeReader(context, options);
  if (event === "health-changed") return new HealthReader(context, options);
  if (event === "event") return new TopicReader(context, options);
  if (event === "folder-changed") return new FolderReader(context, options);
  return new MemberReader(context, event, options);
}

/** Changes of keys, from the change feed. The position is a cursor. */
class ChangeReader implements EventReader {
  position: string;
  readonly #context: FeatureContext;
  readonly #options: ReaderOptions;
  readonly #reported = new ReportedExpiries();
  #read: readonly WatchedKey[] = [];

  constructor(context: FeatureContext, options: ReaderOptions) {
    this.#context = context;
    this.#options = options;
    this.position = options.position ?? currentCursor(this.#open().state);
  }

  async read(max: number, signal: AbortSignal): Promise<readonly string[]> {
    try {
      return await this.#next(max, signal);
    } catch (error) {
      if (toCoterieError(error).code !== "BAD_CURSOR") throw error;
      this.#context.log.warn("the position of a hook is lost; it gets all keys again");
      this.position = "0";
      return this.#next(max, signal);
    }
  }

  #open(): OpenNamespace {
    const { namespace: ns = defaultNamespace } = this.#options.settings;
    return openNamespace(this.#context, { ns });
  }

  async #next(max: number, signal: AbortSignal): Promise<readonly string[]> {
    const open = this.#open();
    const { prefix = "", types } = this.#options.settings;
    const options = {
      prefix,
      cursor: this.position,
      types: types && new Set(types),
      reported: this.#reported,
      onPageRead: (cursor: string) => {
        this.position = cursor;
        this.#options.onSkip();
      },
    };
    for await (const page of watchKeys(open, open.namespace, options, open.until(signal))) {
      this.#read = page.slice(0, max);
      return this.#read.map(({ data }) => `{"event":"change",${data.slice(1)}`);
    }
    throw new CoterieError("ABORTED", "the change feed has ended");
  }

  confirm(): void {
    this.position = this.#read.at(-1)?.id ?? this.position;
    this.#reported.add(this.#read);
  }
}

/** Whether this node works, by the verdict of `coterie status --check`. The position is the last one that was reported. */
class HealthReader implements EventReader {
  position: string;
  readonly #context: FeatureContext;

  constructor(context: FeatureContext, { position = "true" }: ReaderOptions) {
    this.#context = context;
    this.position = position;
  }

  async read(_max: number, signal: AbortSignal): Promise<readonly string[]> {
    const { clock } = this.#context;
    let sinceMs = clock.monotonicMs();
    for (;;) {
      const nowMs = clock.monotonicMs();
      if (String(isHealthy(this.#context)) === this.position) sinceMs = nowMs;
      else if (nowMs - sinceMs >= hookLimits.healthLastsMs) {
        const { copies: _copies, ...health } = await currentHealth(this.#context);
        if (String(health.healthy) !== this.position)
          return [JSON.stringify({ event: "health-changed", ...health })];
      }
      await clock.sleep(hookLimits.healthCheckMs, signal);
    }
  }

  confirm(): void {
    this.position = String(this.position !== "true");
  }
}
