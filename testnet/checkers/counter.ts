import { plural } from "../../src/cli/format.ts";
import { type Citation, cite, contradictionText } from "./contradiction.ts";
import type { Operation } from "./history.ts";

/**
 * Checks the reads of a counter with `add` and `read`: each value lies between the least and the greatest sum that additions can
 * have made by then. An addition that ended before the read began counts; one that began before the read ended may count.
 */
export function checkCounter(operations: readonly Operation[]): string | undefined {
  const additions = operations.filter(({ name, outcome }) => name === "add" && outcome !== "fail");
  for (const read of operations) {
    if (read.name !== "read" || read.outcome !== "ok") continue;
    let [least, greatest] = [0, 0];
    for (const { input, outcome, startedAt, endedAt } of additions) {
      const by = Number(input);
      if (startedAt > read.endedAt) continue;
      const isCertain = outcome === "ok" && endedAt < read.startedAt;
      if (isCertain || by < 0) least += by;
      if (isCertain || by > 0) greatest += by;
    }
    const value = Number(read.output);
    if (value >= least && value <= greatest) continue;
    const range = least === greatest ? `of ${least}` : `from ${least} to ${greatest}`;
    const before = additions.filter(({ startedAt }) => startedAt < read.endedAt);
    return contradictionText(
      `wrong count: ${plural(before.length, "addition")} made a sum ${range}`,
      value < least ? citeMissed(read, before, 1) : citeMissed(read, before, -1),
      cite(read, value < least ? `${least - value} too low` : `${value - greatest} too high`),
    );
  }
  return undefined;
}

/** A sum does not tell which additions it lacks, so the last one stands for all suspects. */
function citeMissed(read: Operation, additions: readonly Operation[], sign: 1 | -1): Citation[] {
  const suspects = additions.filter(({ input, outcome, endedAt }) => {
    return outcome === "ok" && endedAt < read.startedAt && Math.sign(Number(input)) === sign;
  });
  const note = suspects.length === 1 ? "" : `the last of ${suspects.length} that were `;
  return cite(suspects.at(-1), `${note}acknowledged before the read began`);
}
