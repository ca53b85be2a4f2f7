/**
 * Where the events of a hook come from. A reader waits for events and returns them again until they are confirmed, in their latest
 * state: so a command that failed gets what is true when it is tried again.
 */
import type { FeatureContext } from "../../framework/feature.ts";
import { ChangeReader } from "./change-reader.ts";
import { FolderReader } from "./folder-reader.ts";
import { hookLimits } from "./limits.ts";
import { MemberReader } from "./member-reader.ts";
import type { Hook, HookSettings } from "./routes.ts";
import { TopicReader } from "./topic-reader.ts";

export interface EventReader {
  /** Which events are confirmed, as text that is saved over restarts. */
  readonly position: string;
  /** Waits for events and returns at most `max`, each as JSON text on one line. */
  read(max: number, signal: AbortSignal): Promise<readonly string[]>;
  /** What was read last is done. */
  confirm(): void;
  /** What the hook will never get, until `forgetLoss`. */
  readonly loss?: Pick<Hook, "missed" | "missedDeletions">;
  forgetLoss?(): void;
  close?(): void;
}

export type ReaderOptions = {
  readonly settings: HookSettings;
  /** Where to continue; from now on if undefined. */
  readonly position: string | undefined;
  /** Called when the position has changed without a run, as it does past events that are not for this hook. It is saved after the delay. */
  readonly onSkip: (saveDelayMs?: number) => void;
};

export function createReader(context: FeatureContext, options: ReaderOptions): EventReader {
  const { event } = options.settings;
  if (event === "change") return new ChangeReader(context, options);
  if (event === "health-changed") return new HealthReader(context, options);
  if (event === "event") return new TopicReader(context, options);
  if (event === "folder-changed") return new FolderReader(context, options);
  return new MemberReader(context, event, options);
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
    const { clock, daemon } = this.#context;
    const verdict = [...daemon.features().values()].find(({ health }) => health)!.health!;
    let sinceMs = clock.monotonicMs();
    for (;;) {
      const nowMs = clock.monotonicMs();
      if (String(verdict.isHealthy()) === this.position) sinceMs = nowMs;
      else if (nowMs - sinceMs >= hookLimits.healthLastsMs) {
        const { copies: _copies, ...health } = await verdict.read();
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
