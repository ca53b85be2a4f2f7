import { isUtf8 } from "node:buffer";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { Semaphore } from "../../../core/semaphore.ts";
import { apiOf, type FeatureContext } from "../../framework/feature.ts";
import type { UserEvent } from "../../network/events/event.ts";
import { eventLimits } from "../../network/events/limits.ts";
import { eventMessage } from "../../network/events/routes.ts";
import { feature as questions } from "../../network/questions/index.ts";
import { handlerFailure } from "../../network/questions/routes.ts";
import { commandOf, type HookCommands, type HookDefinition } from "./hook-runner.ts";
import { hookLimits } from "./limits.ts";
import type { Hook, HookSettings } from "./routes.ts";

/**
 * Answers questions with the output of a command. It has no position and never retries, since the asker waits only briefly. It has its own
 * turns, so that askers cannot hold up other hooks.
 */
export class QuestionHook {
  readonly name: string;
  settings: HookSettings;
  readonly #context: FeatureContext;
  readonly #run: HookCommands["run"];
  readonly #turns = new Semaphore(hookLimits.answersAtOnceMax);
  readonly #running = new Set<Promise<unknown>>();
  readonly #record: Pick<Hook, "runs" | "lastRunAt" | "lastRunMs" | "failures" | "problem"> = {
    runs: 0,
    lastRunAt: null,
    lastRunMs: null,
    failures: 0,
    problem: null,
  };
  #remove: (() => void) | undefined;

  constructor(context: FeatureContext, { run }: HookCommands, { name, settings }: HookDefinition) {
    this.#context = context;
    this.#run = run;
    this.name = name;
    this.settings = settings;
  }

  start(): void {
    const handlers = apiOf(this.#context, questions);
    this.#remove = handlers.add(this.settings.topic ?? "", (question, signal) => {
      const answer = this.#turns.run(() => this.#answer(question, signal), signal);
      this.#running.add(answer);
      return answer.finally(() => this.#running.delete(answer));
    });
  }

  async stop(): Promise<void> {
    this.#remove?.();
    await Promise.allSettled(this.#running);
  }

  async restart(settings: HookSettings): Promise<void> {
    await this.stop();
    this.settings = settings;
    Object.assign(this.#record, { failures: 0, problem: null });
    this.start();
  }

  view(): Hook {
    return { name: this.name, ...this.settings, ...this.#record };
  }

  async #answer(question: UserEvent, signal: AbortSignal): Promise<Uint8Array> {
    const { clock, log } = this.#context;
    const record = this.#record;
    const beganMs = clock.monotonicMs();
    record.runs++;
    record.lastRunAt = clock.wallMs();
    try {
      const output = await this.#outputFor(question, signal);
      Object.assign(record, { failures: 0, problem: null });
      return output;
    } catch (error) {
      if (signal.aborted) throw error;
      record.failures++;
      record.problem = toCoterieError(error).message;
      log.warn("a hook failed", { hook: this.name, reason: record.problem });
      throw handlerFailure(record.problem);
    } finally {
      record.lastRunMs = Math.round(clock.monotonicMs() - beganMs);
    }
  }

  /** Text loses its final line break, as in a shell's command substitution. */
  async #outputFor(question: UserEvent, signal: AbortSignal): Promise<Uint8Array> {
    const { dataBytesMax } = eventLimits;
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    const tooLarge = new AbortController();
    const onOutput = (chunk: Uint8Array): void => {
      bytes += chunk.length;
      if (bytes <= dataBytesMax) chunks.push(chunk);
      else tooLarge.abort(new CoterieError("TOO_LARGE", `it printed over ${dataBytesMax} bytes`));
    };
    const event = JSON.stringify({ event: "question", ...eventMessage(question) });
    const given = { ...commandOf(this.#context, this, [event]), onOutput };
    await this.#run(this.#context.log, given, AbortSignal.any([signal, tooLarge.signal]));
    tooLarge.signal.throwIfAborted();
    const output = Buffer.concat(chunks);
    return isUtf8(output) ? Buffer.from(output.toString().replace(/\r?\n$/, "")) : output;
  }
}
