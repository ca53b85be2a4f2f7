/**
 * A voter's bounded memory of the deletions that it has collected, as a hash table in rows of its store. It proves to a recovery that a
 * restored survivor's value was deleted, and not merely missed by this voter.
 */
import { BinaryReader, encodeUtf8 } from "../../../../core/codec.ts";
import { sha256 } from "../../../../core/identity.ts";
import { councilLimits } from "../limits.ts";
import { type Ballot, queuePrefix } from "../register.ts";

/** One row, with the oldest deletion first. */
export type Collected = readonly (readonly [hash: string, deletedAt: Ballot])[];

/** Leases come and go far more often than registers, so they have rows of their own. */
export function collectedSlot(key: string): { readonly row: string; readonly hash: string } {
  const digest = new BinaryReader(sha256(encodeUtf8(key)));
  const kind = key.startsWith("lease/") || key.startsWith(queuePrefix) ? "lease" : "key";
  const row = `collected/1/${kind}/${digest.u16() % councilLimits.collected.rows}`;
  return { row, hash: digest.bytes(12).toHex() };
}

/** The ballot is empty for a register that was only promised, as by a failed swap. */
export function withCollected(
  row: Collected | undefined,
  hash: string,
  ballot: Ballot,
): Collected | undefined {
  if (ballot === "") return row;
  const others = (row ?? []).filter(([other]) => other !== hash);
  return [...others, [hash, ballot] as const].slice(-councilLimits.collected.perRow);
}
