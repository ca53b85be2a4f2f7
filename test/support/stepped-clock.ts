import type { Clock } from "../../src/core/ports.ts";
import { systemClock } from "../../src/host/system.ts";

/** A clock whose timers run only when the test says so, in the order in which they were set. */
export function steppedClock(): Clock & { step(): boolean; cancelAll(): void } {
  const timers = new Set<{ run(): void }>();
  return {
    ...systemClock,
    after(_delayMs, run) {
      const timer = { run };
      timers.add(timer);
      return () => void timers.delete(timer);
    },
    cancelAll: () => timers.clear(),
    step() {
      const [timer] = timers;
      if (timer === undefined) return false;
      timers.delete(timer);
      timer.run();
      return true;
    },
  };
}
