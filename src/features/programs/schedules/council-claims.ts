/** Lets a council decide which machine runs a tick. The claims of all machines are in one register of it. */
import { Check } from "typebox/schema";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { addClaim, claimOf, Claims } from "./claims.ts";
import { scheduleLimits } from "./limits.ts";

export type ClaimRegister = {
  read(): Promise<{ readonly value: string | null; readonly version: number }>;
  /** Rejects with `CONFLICT` if the register has another version. */
  write(value: string, ifVersion: number): Promise<void>;
};

/**
 * Resolves with true if the tick belongs to this machine. It may have been so before: if the answer was lost, or if the daemon ended
 * before it could run the tick. Rejects with `NO_QUORUM` or `UNKNOWN`.
 */
export async function claimTick(
  register: ClaimRegister,
  tick: number,
  self: PeerId,
): Promise<boolean> {
  for (let tries = 1; ; tries++) {
    const { value, version } = await register.read();
    const claims = parseClaims(value);
    const known = claimOf(claims, tick);
    if (known !== undefined) return known.by === self;
    const claimed = addClaim(claims, { from: tick, to: tick, by: self });
    try {
      await register.write(JSON.stringify(claimed), version);
      return true;
    } catch (error) {
      const { code } = toCoterieError(error);
      const mayBeOurs = code === "CONFLICT" || code === "UNKNOWN";
      if (!mayBeOurs || tries >= scheduleLimits.claimTriesMax) throw error;
    }
  }
}

function parseClaims(value: string | null): Claims {
  if (value === null) return [];
  try {
    const claims: unknown = JSON.parse(value);
    if (Check(Claims, claims)) return claims;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw new CoterieError(
    "CONFLICT",
    "the council's register of this schedule holds something else",
  );
}
