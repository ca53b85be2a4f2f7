import { cite, contradictionText } from "./contradiction.ts";
import type { Operation } from "./history.ts";

/**
 * Checks that there is one leader at a time. A process writes `invoke` of `lead` before it begins to act as the leader, and `ok`
 * after it has stopped.
 */
export function checkLeader(operations: readonly Operation[]): string | undefined {
  let current: Operation | undefined;
  for (const next of operations) {
    if (next.name !== "lead" || next.outcome === "fail") continue;
    if (current !== undefined && next.startedAt < current.endedAt) {
      return contradictionText(
        "two leaders at once",
        cite(current, "had not stepped down"),
        cite(next, "began to lead meanwhile"),
      );
    }
    current = next;
  }
  return undefined;
}
