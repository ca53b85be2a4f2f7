/**
 * Compares what the ledger knows of a log with what the keeper says of it. The first case that applies decides:
 *
 *   The keeper's log                                Verdict      The ledger
 *   belongs to another copy, or this store is new   foreign      starts over
 *   is shorter                                      rolledBack   starts over, and reports a loss
 *   is broken, and goes back to what was read       damaged      stays, since it may have the only keys of a damaged commit
 *   differs in a commit that was read               forked       starts over, and reports a loss
 *   begins with a later checkpoint                  replaced     starts over
 *   lacks a commit that was read in part            replaced     starts over
 *   is the same, or longer                          continues    reads on
 */
import type { LogState } from "../protocol.ts";
import type { Position } from "./ledger.ts";

export type Verdict = "foreign" | "rolledBack" | "damaged" | "forked" | "replaced" | "continues";

/** `basis` is the one that a ledger of this log would have. */
export function compare(known: Position, basis: string, kept: LogState): Verdict {
  if (known.basis !== basis) return "foreign";
  if (kept.last < known.number) return "rolledBack";
  if (kept.isBroken && known.number > 0 && kept.first >= known.first && kept.first <= known.number)
    return "damaged";
  const endsHere = kept.last === known.number;
  if (endsHere && kept.lastHash !== known.hash) return "forked";
  if (kept.first !== known.first) return kept.first <= known.number ? "forked" : "replaced";
  return endsHere && known.partial !== undefined ? "replaced" : "continues";
}
