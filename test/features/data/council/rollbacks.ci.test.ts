/** Restored voters and repeated recoveries, with real daemons. `COTERIE_TEST_BUILDS=db03673` fails each story. */
import { execFileSync } from "node:child_process";
import { readFileSync, renameSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import { councilLimits } from "../../../../src/features/data/council/limits.ts";
import { mapRegisters } from "../../../../src/features/data/council/proposing/majority.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { inSync, type Laptop, switchOff, switchOn } from "../../../support/laptops.ts";
import { councilFounder, deployed } from "./laptop-council.ts";

const foundCouncil = councilFounder(17_741);

async function copyWhileOff(laptop: Laptop): Promise<string> {
  const copy = `${laptop.dataDir}.copy`;
  await laptop.stop();
  execFileSync("cp", ["-a", laptop.dataDir, copy]);
  await laptop.start(0);
  return copy;
}

function savedValues(report: string): unknown[] {
  const path = /are saved in (.*)/.exec(report)![1]!;
  return readFileSync(path, "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
}

test("a voter that was restored with cp lets no second swap succeed", async (context) => {
  const [ann, bob, cy] = await foundCouncil(context, ["ann", "bob", "cy"]);
  await cy.stop();
  const copy = await copyWhileOff(bob);
  await inSync(ann, bob);
  await ann.run("cas swap deployed v1 v2");
  await switchOff(ann, bob);
  execFileSync("cp", ["-a", `${copy}/.`, bob.dataDir]);
  await switchOn(0, bob, cy);
  expect(await cy.attempt("cas swap deployed v1 v3")).toMatchObject({ code: 7 });
  await ann.start(0);
  await inSync(ann, bob, cy);
  await ann.run("council voters main ann,bob,cy");
  await inSync(ann, bob, cy);
  await ann.stop();
  expect(await deployed(bob)).toBe("v2\n");
});

test("fencing tokens rise across independent recoveries, and their merge shows what it discards", async (context) => {
  const [ann, bob] = await foundCouncil(context, ["ann", "bob"]);
  const fence = async (laptop: Laptop, name: string) =>
    (await laptop.run<{ fence: number }>(`lease acquire ${name} --ttl 1h`)).fence;
  await ann.run("members promote bob");
  await inSync(ann, bob);
  await bob.stop();
  await ann.run("council recover main --voters ann --yes");
  for (const value of ["a1", "a2", "a3"]) await ann.run(`cas put deployed ${value}`);
  const first = await fence(ann, "job");
  await ann.stop();
  await bob.start(1);
  await bob.run("council recover main --voters bob --yes");
  await bob.run("cas put deployed b1");
  const second = await fence(bob, "job");
  expect.soft(second).toBeGreaterThan(first);

  await ann.start(1);
  await inSync(ann, bob);
  const merge = "council recover main --voters ann,bob --yes";
  const { err: preview } = await ann.attempt(`${merge} --dry-run`);
  expect.soft(preview).not.toMatch(/key\/|lease\/|"token/);
  expect(preview).toMatch(/^deployed: discarding "a3" from ann in \w+; keeping "b1"$/m);
  expect(await ann.attempt(`${merge} --prefer nobody`)).toMatchObject({ code: 2 });
  const { err } = await ann.attempt(`${merge} --prefer ann`);
  expect(savedValues(err)).toMatchObject([{ value: "b1", kept: "a3" }, { key: "lease/job" }]);
  expect(await deployed(ann)).toBe("a3\n");
  expect(await fence(ann, "other")).toBeGreaterThan(second);
});

test("a recovery does not bring back a register that an intact survivor has collected", async (context) => {
  const [ann, bob] = await foundCouncil(context, ["ann", "bob"]);
  const value = "long".repeat(100);
  await ann.run(`cas put a ${value}`);
  const copy = await copyWhileOff(bob);
  await inSync(ann, bob);
  await ann.run("cas del a");
  const { client } = ann.daemon;
  const others = Array.from({ length: councilLimits.deletionsPerCollection }, (_, at) => `x${at}`);
  const council = "main";
  await mapRegisters(others, (key) =>
    client.request("PUT /v1/councils/{council}/registers/{key}", {
      council,
      key,
      json: { value: null },
    }),
  );
  await until("the deletion is collected", async () => {
    const query = { stale: true, limit: 1 };
    const page = await client.request("GET /v1/councils/{council}/registers", { council, query });
    return page.items[0]?.key === "deployed";
  });
  await bob.stop();
  rmSync(bob.dataDir, { recursive: true });
  renameSync(copy, bob.dataDir);
  await bob.start(0);
  await inSync(ann, bob);
  const { err } = await ann.attempt("council recover main --voters ann,bob --yes");
  expect(await ann.run("cas ls")).toMatchObject({ registers: [{ key: "deployed" }] });
  expect(err).toMatch(/^a: discarding "long.*…" from bob; it was deleted$/m);
  expect(savedValues(err)).toMatchObject([{ key: "key/a", value, kept: null }]);
});
