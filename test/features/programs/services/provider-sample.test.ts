import { expect, test } from "vitest";
import { serviceLimits } from "../../../../src/features/programs/services/limits.ts";
import { sampleProviders } from "../../../../src/features/programs/services/registry.ts";

const providers = Array.from({ length: 3_000 }, (_, at) => ({ peer: `${1_000 + at}` }));

test("nodes consider different providers of a service that has too many", () => {
  const samples = ["1500", "2500", "3500", "9999"].map((self) => sampleProviders(providers, self));
  for (const sample of samples) expect(sample).toHaveLength(serviceLimits.serviceProvidersMax);
  expect(new Set(samples.flat()).size).toBe(providers.length);
  expect(sampleProviders(providers.slice(0, 5), "1003")).toEqual(providers.slice(0, 5));
});
