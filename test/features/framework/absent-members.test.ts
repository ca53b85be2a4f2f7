import { readFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import type { Route } from "../../../src/api/route.ts";
import {
  routesNeedingMembers,
  withRetries,
} from "../../../src/features/framework/absent-members.ts";
import { virtualClock } from "../../net/fixture.ts";

test("the routes that retry absent members exist", () => {
  const reference = readFileSync(
    new URL("../../../docs/reference/api.md", import.meta.url),
    "utf8",
  );
  const headings = reference.replaceAll("`", "").match(/(?<=^#+ ).+/gm);
  for (const name of routesNeedingMembers) expect(headings).toContain(name);
});

test.for([
  { name: "POST /v1/jobs", takesMs: 0, retries: 1 },
  { name: "GET /v1/status", takesMs: 1_000, retries: 0 },
  { name: "PUT /v1/councils/a", takesMs: 100, retries: 0 },
  { name: "PUT /v1/councils/a", takesMs: 1_000, retries: 1 },
])("$name that takes $takesMs ms causes $retries retries", async ({ name, takesMs, retries }) => {
  const clock = virtualClock();
  const retryAbsent = vi.fn<() => void>();
  const route = { name, path: name.split(" ")[1], handle: () => clock.pass(takesMs) };
  await withRetries({ clock, net: { retryAbsent } } as never, route as unknown as Route).handle(
    {} as never,
  );
  await clock.pass(10_000);
  expect(retryAbsent).toHaveBeenCalledTimes(retries);
});
