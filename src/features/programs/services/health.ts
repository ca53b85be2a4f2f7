/** Repeats the health check of an exposed service, and decides from its findings whether the service is up. */
import { BackgroundTask } from "../../../core/background-task.ts";
import type { Clock, Log } from "../../../core/ports.ts";
import { type HealthCheck, passes, probe } from "./health-check.ts";
import { type Finding, findingText } from "./health-finding.ts";
import { serviceLimits } from "./limits.ts";
import type { ExposedService } from "./local-services.ts";

type CheckerDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly onHealthChange: () => void;
};

/** Checks one service every `healthIntervalMs` until it is stopped. */
export class HealthChecker {
  readonly service: ExposedService;
  /** Resolves after the first check. */
  readonly checked: Promise<void>;
  readonly #health = new HealthState();
  readonly #deps: CheckerDeps;
  readonly #task: BackgroundTask;
  #last: Finding | undefined;
  #failure: Finding | undefined;

  constructor(service: ExposedService, deps: CheckerDeps) {
    this.service = service;
    this.#deps = deps;
    this.#task = new BackgroundTask(deps, {
      failure: "could not check a service",
      repeatMs: serviceLimits.healthIntervalMs,
      work: (signal) => this.#check(service.health!, signal),
    });
    this.checked = service.health === undefined ? Promise.resolve() : this.#task.run();
  }

  /** A service without a health check always counts as up. */
  get up(): boolean {
    return this.#health.up;
  }

  get last(): Finding | undefined {
    return this.#last;
  }

  /** Why it is not up. */
  get failure(): Finding | undefined {
    return this.#failure;
  }

  /**
   * A program that is slow or asks for a password still gets connections, which clients open only if no provider is up. Codes that the
   * user has chosen apply strictly.
   */
  get accepts(): boolean {
    if (this.#failure === 401) return this.service.health?.codes === undefined;
    return this.up || this.#failure === "late" || this.#failure === "silent";
  }

  stop(): void {
    void this.#task.stop();
  }

  async #check(check: HealthCheck, signal: AbortSignal): Promise<void> {
    const found = await probe(this.service, check, this.#deps.clock, signal);
    if (!signal.aborted) this.#record(found, passes(check, found));
  }

  #record(found: Finding, hasPassed: boolean): void {
    const hasTurned = this.#health.record(hasPassed);
    // Each change is logged and replicated, so a new cause must be found twice in a row.
    const isNewCause = !this.up && !hasPassed && found === this.#last && found !== this.#failure;
    // Timeouts that alternate with passes show that the earlier cause is gone.
    const isOnlySlow = !this.accepts && !hasTurned && found === "late" && this.#hasJustPassed();
    this.#last = found;
    if (!hasTurned && !isNewCause && !isOnlySlow) return;
    this.#failure = this.up ? undefined : found;
    const fields = { service: this.service.name, found: findingText(found) };
    if (this.up) this.#deps.log.info("a service passes its health check again", fields);
    else this.#deps.log.warn("a service fails its health check", fields);
    this.#deps.onHealthChange();
  }

  #hasJustPassed(): boolean {
    return this.#last !== undefined && passes(this.service.health!, this.#last);
  }
}

/** Hysteresis: the first check decides at once; later, only several equal results in a row change the state. */
export class HealthState {
  #up = true;
  #checks = 0;
  /** Results in a row that contradict `up`. */
  #contradicting = 0;

  get up(): boolean {
    return this.#up;
  }

  /** Returns true when the result changed the state. */
  record(healthy: boolean): boolean {
    const isFirst = this.#checks++ === 0;
    if (healthy === this.#up) {
      this.#contradicting = 0;
      return false;
    }
    this.#contradicting++;
    const needed = healthy ? serviceLimits.healthRise : serviceLimits.healthFall;
    if (!isFirst && this.#contradicting < needed) return false;
    this.#up = healthy;
    this.#contradicting = 0;
    return true;
  }
}
