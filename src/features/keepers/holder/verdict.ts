/**
 * Compares what the ledger knows of a log with what the keeper says of it. The first case that applies decides:
 *
 *   The keeper's log                                Verdict      The ledger
 *   belongs to another copy, or this store is new   foreign      starts over
 *   is shorter                                      rolledBack   starts over, and reports a loss
 *   differs in a commit that was read               damaged      starts over, and reports a loss
 *   begins with a later checkpoint                  replaced     starts over
 *   lacks a commit that was read in part            replaced     starts over
 *   is the same, or longer                          continues    reads on
 */
import type { LogState } from "../protocol.ts";
import type { Position } from "./ledger.ts";

export type Verdict = "foreign" | "rolledBack" | "damaged" | "replaced" | "continues";

/** `basis` is the one that a ledger of this log would have. */
export function compare(known: Position, basis: string, kept: LogState): Verdict {
  if (known.basis !== basis) return "foreign";
  if (kept.last < known.number) return "rolledBack";
  const endsHere = kept.last === known.number;
  if (endsHere && kept.lastHash !== known.hash) return "damaged";
  if (kept.first !== known.first) return kept.first <= known.number ? "damaged" : "replaced";
  return endsHere && known.partial !== undefined ? "replaced" : "continues";
}
