import { expect, test } from "vitest";
import { namedDaemons } from "../../../support/named-daemons.ts";

test("a node that is killed during puts with copies keeps its vote, and forks nothing", async () => {
  const { daemons, run, start, stop, untilPrints } = await namedDaemons(["ann", "bob", "cat"]);
  await run("ann", "council create main --voters ann,bob,cat");
  await run("ann", "cas put leader before");
  for (let count = 0; count < 10; count++) await run("ann", `kv put k ${count} --copies 1`);
  await daemons.get("ann")!.kill();
  await start("ann");
  await stop("cat");
  await run("ann", "kv put k last --copies 1");
  expect(await run("bob", "kv get k")).toContain("last");
  await untilPrints("bob", "cas get leader", "before");
  await run("bob", "cas put leader after");
  for (const name of ["ann", "bob"]) {
    const { counters } = await daemons.get(name)!.client.request("GET /v1/status");
    expect(Object.keys(counters)).not.toContain("state.forks");
    expect(Object.keys(counters)).not.toContain("state.writers_retired");
  }
}, 120_000);
