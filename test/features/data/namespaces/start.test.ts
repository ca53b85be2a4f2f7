import { expect, onTestFinished, test } from "vitest";
import { startFeatures } from "../../../../src/daemon/start-features.ts";
import type { Feature } from "../../../../src/features/framework/feature.ts";
import { builtInFeatures } from "../../../../src/features/index.ts";
import { isDataRoute } from "../../../../src/features/data/namespaces/forwarding/protocol.ts";
import { feature as namespaces } from "../../../../src/features/data/namespaces/index.ts";
import { createFeatureContext } from "../../../support/feature-context.ts";

async function dataRoutesOf(features: readonly Feature[]) {
  const context = await createFeatureContext();
  const started = await startFeatures(features, context);
  onTestFinished(async () => {
    await started.stop();
    context.stop();
  });
  const names = started.routes.filter(isDataRoute).map(({ name }) => name);
  return names.toSorted();
}

test("a holder that is still starting has every route that can be forwarded to it", async () => {
  const all = await dataRoutesOf(builtInFeatures);
  expect(all).toContain("GET /v1/set/{ns}");
  expect(await dataRoutesOf([namespaces])).toEqual(all);
});
