/** The ways in which a disk damages stored bytes. */
import type { Prng } from "../engine/prng.ts";

export const pageBytes = 4_096;

export type Damage = "flipped bit" | "zeroed page" | "failed read";
/** When the damage happens. */
export type Moment = "after a clean stop" | "after a crash" | "while running";

export const damages: readonly Damage[] = ["flipped bit", "zeroed page", "failed read"];
export const moments: readonly Moment[] = ["after a clean stop", "after a crash", "while running"];

/** Flips a bit of the byte at `at`, or zeroes the page that has it. */
export function spoil(
  bytes: Uint8Array,
  at: number,
  damage: Exclude<Damage, "failed read">,
  prng: Prng,
): void {
  const page = at - (at % pageBytes);
  if (damage === "flipped bit") bytes[at]! ^= 1 << prng.below(8);
  else bytes.fill(0, page, Math.min(bytes.length, page + pageBytes));
}
