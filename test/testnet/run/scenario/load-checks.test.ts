import { expect, test } from "vitest";
import { checkNoGrowth } from "../../../../testnet/run/scenario/load-checks.ts";

function checkWithoutSamples(hasSteadyNode: boolean) {
  const sampler = { samples: [], lastedMs: 60_000, hasSteadyNode };
  return checkNoGrowth({ load: { sampler, workloads: [], isFixed: false } } as never);
}

test("a run without enough samples fails the check of growth, unless every node was restarted", () => {
  expect(checkWithoutSamples(true)).toMatchObject({
    ok: false,
    seen: expect.stringMatching(/too short/),
  });
  expect(checkWithoutSamples(false)).toMatchObject({
    ok: true,
    seen: expect.stringMatching(/^not checked/),
  });
});
