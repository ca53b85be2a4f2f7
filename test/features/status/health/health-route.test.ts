import { expect, onTestFinished, test } from "vitest";
import { Health } from "../../../../src/features/status/health/schema.ts";
import { startFixture } from "../../../support/api-server.ts";
import { expectSchema } from "../../../support/schema-check.ts";

test("the first node of a network is healthy", async () => {
  const fixture = await startFixture();
  onTestFinished(() => fixture.close());
  const health = await fixture.client.request("GET /v1/health");
  expectSchema(Health, health);
  expect(health).toMatchObject({
    healthy: true,
    summary: "This node is the only member of its network.",
    problems: [],
  });
});
