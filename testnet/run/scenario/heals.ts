/** Times each heal once, for the terminal and the report alike. */
import type { StepResult } from "./recorder.ts";

/** From the start of `heal` until `expect = "healed"` had seen all data equal. */
export type Heal = { readonly fromMs: number; readonly tookMs: number };

/** Leaves out the heals after which the nodes never agreed. */
export function healsOf(steps: readonly StepResult[]): Heal[] {
  return steps.flatMap(({ observed, fromMs: checkedMs }, at) => {
    const healing = observed?.healing;
    const heal = steps[at - 1];
    if (healing === undefined || healing.difference !== undefined) return [];
    if (heal?.kind !== "testnet" || !heal.text.startsWith("heal")) return [];
    return { fromMs: heal.fromMs, tookMs: checkedMs - heal.fromMs + healing.allEqualMs };
  });
}
