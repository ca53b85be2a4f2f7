import { expect, onTestFinished, test } from "vitest";
import { World, type RunFacts } from "../../sim/world.ts";
import { invariant } from "../../src/core/invariant.ts";
import { startFixture } from "../support/api-server.ts";
import { takeViolations } from "../support/violations.ts";

const claim = "the copy is elsewhere too";

function violate(): void {
  expect(() => invariant(false, claim)).toThrow(
    expect.objectContaining({ code: "INTERNAL", message: expect.stringContaining(claim) }),
  );
}

test("a violation is a problem of the node, which goes on working", async () => {
  const fixture = await startFixture();
  onTestFinished(() => fixture.close());
  const { client } = fixture;
  invariant(true, "this one holds");
  expect(await client.request("GET /v1/health")).toMatchObject({ healthy: true, problems: [] });

  violate();
  violate();
  expect(await client.request("GET /v1/health")).toMatchObject({
    healthy: false,
    problems: [{ code: "INVARIANT_VIOLATED", message: expect.stringContaining(claim) }],
  });
  await client.request("POST /v1/kv/{ns}", {
    ns: "default",
    json: { ops: [{ key: "still", value: 1 }] },
  });
  expect(takeViolations()).toEqual([claim]);
});

test("a violation breaks a simulation, even if its error is caught", async () => {
  class Violating extends World<RunFacts> {
    protected async play(): Promise<RunFacts> {
      violate();
      return this.finish();
    }
  }
  const { violations } = await new Violating(1, undefined).run();
  expect(violations).toEqual([expect.stringContaining(`invariant: ${claim}`)]);
  expect(takeViolations()).toEqual([claim]);
});
