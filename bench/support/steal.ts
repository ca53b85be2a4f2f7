/** A busy host slows a virtual machine without raising its load average. Only steal time shows it. */
import { readFileSync } from "node:fs";

type Ticks = { readonly used: number; readonly stolen: number };

function ticks(): Ticks {
  const columns = readFileSync("/proc/stat", "utf8").split(/\s+/, 9).slice(1).map(Number);
  const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0, stolen = 0] = columns;
  return { used: user + nice + system + irq + softirq, stolen };
}

/** Returns a function that says what share of the CPU time wanted since this call was withheld. */
export function watchSteal(): () => number {
  const before = ticks();
  return () => {
    const now = ticks();
    const stolen = now.stolen - before.stolen;
    return Math.round((100 * stolen) / Math.max(1, stolen + now.used - before.used));
  };
}
