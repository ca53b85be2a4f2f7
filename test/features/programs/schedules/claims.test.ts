import { expect, test } from "vitest";
import {
  addClaim,
  type Claims,
  claimOf,
} from "../../../../src/features/programs/schedules/claims.ts";
import { scheduleLimits } from "../../../../src/features/programs/schedules/limits.ts";

test("a claim within another one, as after a clock was set back, loses no tick when the list gets too long", () => {
  let claims: Claims = [{ from: 0, to: 100 }];
  for (let count = 1; count < scheduleLimits.claimsMax; count++) {
    claims = addClaim(claims, { from: 1_000 * count, to: 1_000 * count });
  }
  claims = addClaim(claims, { from: 0, to: 50 });
  expect(claims).toHaveLength(scheduleLimits.claimsMax);
  expect(claimOf(claims, 80)).toBeDefined();
});
