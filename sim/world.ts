import { onViolation } from "../src/core/invariant.ts";
import { Model } from "./checks/model.ts";
import { Prng } from "./engine/prng.ts";
import { Trace } from "./engine/trace.ts";
import { VirtualTime } from "./engine/virtual-clock.ts";
import { Wires } from "./transport/wires.ts";

export type RunFacts = {
  readonly violations: readonly string[];
  /** SHA-256 of the event trace. */
  readonly hash: string;
  readonly events: number;
  readonly virtualMs: number;
};

/** What every simulation of whole nodes has: virtual time, wires, a trace and a model. */
export abstract class World<Result extends RunFacts> {
  protected readonly prng: Prng;
  protected readonly time: VirtualTime;
  protected readonly trace: Trace;
  protected readonly wires: Wires;
  protected readonly model: Model;
  /** How often each kind of event occurred, which shows that a run has tried something. */
  protected readonly happened: Record<string, number> = {};

  constructor(seed: number, print: ((line: string) => void) | undefined, delayMs = 5) {
    this.prng = new Prng(seed);
    this.time = new VirtualTime(this.prng.fork("ties"));
    this.trace = new Trace(print);
    this.wires = new Wires(this.time, this.prng.fork("wires"), this.trace, delayMs);
    this.model = new Model(() => this.time.nowMs);
  }

  async run(): Promise<Result> {
    const rejected = (reason: unknown): void => this.threw(reason, "an unhandled rejection");
    this.time.onThrow = (error) => this.threw(error, "an uncaught exception");
    process.on("unhandledRejection", rejected);
    const stopListening = onViolation((claim) => this.model.violation(`invariant: ${claim}`));
    try {
      return await this.play();
    } finally {
      stopListening();
      process.off("unhandledRejection", rejected);
    }
  }

  protected abstract play(): Promise<Result>;

  protected threw(error: unknown, _what: string): void {
    this.model.violation(`thrown: ${(error as Error).stack}`);
  }

  protected pass(forMs: number): Promise<void> {
    return this.time.runUntil(this.time.nowMs + forMs);
  }

  protected async runUntilDone(
    work: Promise<void>,
    withinMs: number,
    violation: string,
  ): Promise<void> {
    let isDone = false;
    void work.finally(() => (isDone = true));
    await this.time.runUntil(this.time.nowMs + withinMs, () => isDone);
    if (!isDone) this.report(violation);
  }

  protected count(event: string, times = 1): void {
    this.happened[event] = (this.happened[event] ?? 0) + times;
  }

  protected report(violation: string): void {
    this.trace.note(this.time.nowMs, violation);
    this.model.violation(violation);
  }

  /** Ends the trace. */
  protected finish(): RunFacts {
    const { events, nowMs: virtualMs } = this.time;
    return { violations: this.model.violations, hash: this.trace.finish(), events, virtualMs };
  }
}
