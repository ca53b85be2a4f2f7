/** Says in what way the clock of this machine is wrong, and what to do. */
import { limits } from "../../../core/limits.ts";
import { humanDuration } from "../../../cli/format.ts";
import type { Advice } from "../../framework/problem.ts";

/**
 * `offsetMs` is this clock minus those of other members, and `neighbours` the number of clocks that were compared. Returns
 * undefined if the clock is right, or if nothing is known.
 */
export function clockProblem(
  offsetMs: number | null | undefined,
  neighbours: number,
): Advice | undefined {
  if (offsetMs === null || offsetMs === undefined) return undefined;
  if (Math.abs(offsetMs) <= limits.clockOffMs) return undefined;
  const by = `${humanDuration(Math.round(Math.abs(offsetMs) / 1000) * 1000)} ${offsetMs > 0 ? "ahead of" : "behind"}`;
  return neighbours === 1
    ? {
        message: `this machine's clock is ${by} that of the only connected member`,
        fix: "set the clock that is wrong, or let NTP do it (timedatectl set-ntp true)",
      }
    : {
        message: `this machine's clock is ${by} those of the other members`,
        fix: "set the clock, or let NTP do it (timedatectl set-ntp true)",
      };
}
