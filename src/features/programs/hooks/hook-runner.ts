import { backoffDelayMs } from "../../../core/backoff.ts";
import { decodeUtf8, encodeUtf8 } from "../../../core/codec.ts";
import { toCoterieError } from "../../../core/errors.ts";
import { freeingSpace } from "../../../core/headroom.ts";
import type { Semaphore } from "../../../core/semaphore.ts";
import type { runLoggedCommand } from "../../../host/process/logged-command.ts";
import { metaKey } from "../../../state/storage/tables.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { createReader, type EventReader } from "./event-reader.ts";
import { hookLimits } from "./limits.ts";
import { obstacleOf } from "./obstacle.ts";
import type { Hook, HookSettings } from "./routes.ts";

export type HookDefinition = {
  readonly name: string;
  readonly settings: HookSettings;
  readonly position: string | undefined;
};

/** How the hooks of a node run their commands. */
export type HookCommands = { readonly turns: Semaphore; readonly run: typeof runLoggedCommand };

/**
 * Runs the command of a hook for its events, in order and one run at a time. A run that fails is repeated. The position of the reader
 * is in the store, like the change feed.
 */
export class HookRunner {
  readonly name: string;
  settings: HookSettings;
  readonly #context: FeatureContext;
  readonly #commands: HookCommands;
  readonly #reader: EventReader;
  #stopping = new AbortController();
  #running: Promise<void> = Promise.resolve();
  #cancelSave: (() => void) | undefined;
  #isSaveFailing = false;
  #runs = 0;
  #failures = 0;
  #lastRunAt: number | undefined;
  #lastRunMs: number | undefined;
  #problem: string | undefined;

  /** Continues at `position`; from now on if it is undefined. */
  constructor(
    context: FeatureContext,
    commands: HookCommands,
    { name, settings, position }: HookDefinition,
  ) {
    this.#context = context;
    this.#commands = commands;
    this.name = name;
    this.settings = settings;
    const onSkip = (delayMs = 0): void => this.#saveAfter(delayMs);
    this.#reader = createReader(context, { settings, position, onSkip });
  }

  start(): void {
    this.#running = this.#run(this.#stopping.signal);
  }

  /** Ends the command if it runs; its events come again after the next start. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
    this.#reader.close?.();
    if (this.#cancelSave !== undefined) this.savePosition();
  }

  /** Ends the command if it runs, and tries again at once. `settings` are for the same events, of which none is lost. */
  async restart(settings: HookSettings): Promise<void> {
    this.#stopping.abort();
    await this.#running;
    this.#stopping = new AbortController();
    this.settings = settings;
    this.#failures = 0;
    this.#problem = undefined;
    this.start();
  }

  forgetLoss(): void {
    this.#reader.forgetLoss?.();
    this.savePosition();
  }

  view(): Hook {
    return {
      name: this.name,
      ...this.settings,
      runs: this.#runs,
      lastRunAt: this.#lastRunAt ?? null,
      lastRunMs: this.#lastRunMs ?? null,
      failures: this.#failures,
      ...this.#reader.loss,
      problem: this.#obstacle() ?? this.#problem ?? null,
    };
  }

  /** Uses the store's headroom, since a hook that forgot its alert of a full disk would not report the recovery. */
  savePosition(): void {
    this.#cancelSave?.();
    this.#cancelSave = undefined;
    const { log, store } = this.#context;
    const position = encodeUtf8(this.#reader.position);
    try {
      store.transaction((tx) => tx.put(positionKey(this.name), position), freeingSpace);
      this.#isSaveFailing = false;
    } catch (error) {
      if (!this.#stopping.signal.aborted) this.#saveAfter(hookLimits.retryMs);
      if (this.#isSaveFailing) return;
      this.#isSaveFailing = true;
      const { code, message: reason } = toCoterieError(error);
      log.warn("could not save the position of a hook", { hook: this.name, code, reason });
    }
  }

  #saveAfter(delayMs: number): void {
    const { clock } = this.#context;
    this.#cancelSave ??= clock.after(delayMs, () => this.savePosition());
  }

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const events = await this.#reader.read(this.settings.batch ?? 1, signal);
        await this.#commands.turns.run(() => this.#runCommand(events, signal), signal);
        this.#reader.confirm();
        this.savePosition();
        this.#failures = 0;
        this.#problem = undefined;
      } catch (error) {
        if (signal.aborted) return;
        if (this.#obstacle() === undefined) await this.#pauseAfter(error, signal);
        else await this.#waitForNamespace(signal);
      }
    }
  }

  #obstacle(): string | undefined {
    return obstacleOf(this.#context, this.settings)?.message;
  }

  /** The command is not at fault, so the hook continues without a back-off, and no problem remains. */
  async #waitForNamespace(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#context;
    log.warn("a hook cannot read its namespace", { hook: this.name, reason: this.#obstacle() });
    while (!signal.aborted && this.#obstacle() !== undefined)
      await clock.sleep(hookLimits.retryMs, signal).catch(() => undefined); // the daemon stops
  }

  async #pauseAfter(failure: unknown, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#context;
    const retryMs = backoffDelayMs(this.#failures, hookLimits.retryMs, hookLimits.retryMsMax);
    this.#failures++;
    this.#problem = toCoterieError(failure).message;
    const fields = { hook: this.name, reason: this.#problem, ms: this.#lastRunMs, retryMs };
    log.warn("a hook failed", fields);
    await clock.sleep(retryMs, signal).catch(() => undefined); // the daemon stops
  }

  async #runCommand(events: readonly string[], signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#context;
    const hook = this.name;
    const beganMs = clock.monotonicMs();
    this.#runs++;
    this.#lastRunAt = clock.wallMs();
    const given = commandOf(this.#context, this, events);
    try {
      await this.#commands.run(log, given, signal);
    } finally {
      this.#lastRunMs = Math.round(clock.monotonicMs() - beganMs);
    }
    log.info("a hook ran", { hook, events: events.length, ms: this.#lastRunMs });
  }
}

export function commandOf(
  { paths }: FeatureContext,
  { name: hook, settings }: Omit<HookDefinition, "position">,
  events: readonly string[],
): Parameters<HookCommands["run"]>[1] {
  const { command, event, folder, path, timeoutMs = hookLimits.timeoutMs } = settings;
  return {
    command,
    folder,
    path,
    timeoutMs,
    fields: { hook },
    input: events.map((text) => `${text}\n`).join(""),
    environment: { COTERIE_DATA_DIR: paths.root, COTERIE_EVENT: event, COTERIE_HOOK: hook },
  };
}

function positionKey(hook: string): Uint8Array {
  return metaKey(`hook/${hook}`);
}

export function readPosition({ store }: FeatureContext, hook: string): string | undefined {
  const row = store.get(positionKey(hook));
  return row && decodeUtf8(row);
}

/** Throws the store's errors. */
export function removePosition({ store }: FeatureContext, hook: string): void {
  store.transaction((tx) => tx.remove(positionKey(hook)), freeingSpace);
}
