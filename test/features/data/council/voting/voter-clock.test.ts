import { expect, test } from "vitest";
import { councilLimits } from "../../../../../src/features/data/council/limits.ts";
import { VoterClock } from "../../../../../src/features/data/council/voting/voter-clock.ts";
import { systemClock } from "../../../../../src/host/system.ts";

test("a voter has forgotten exactly the stamps that it skipped at a restart, or has not reached", () => {
  let wallMs = 10;
  const clock = new VoterClock({ ...systemClock, wallMs: () => wallMs }, { ranMs: 0, votedAt: 7 });
  for (let votes = 0; votes <= councilLimits.pausesRemembered; votes++) {
    clock.stampVote();
    wallMs += 2;
  }
  const last = wallMs - 2;
  const stamps = Array.from({ length: last + 2 }, (_, stamp) => stamp);
  expect(stamps.filter((stamp) => clock.hasForgotten(stamp))).toEqual([8, 9, last + 1]);
});
