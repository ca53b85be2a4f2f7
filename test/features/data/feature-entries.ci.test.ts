/** The entries of users in the namespaces where features keep theirs. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { nodeCommand } from "../../support/fake-programs.ts";
import { nodeOfTest } from "../../support/node-of-test.ts";

test("a user's records in schedules are no runs, outlast pruning, and are exported", async () => {
  const { node, at } = await nodeOfTest();
  await node.run("record set -n schedules desk/monday shift=late");
  await node.run("schedule add desk --every 3650d --", ...nodeCommand("0"));
  await node.run("schedule run desk");
  const keys = async (): Promise<string[]> =>
    (await node.run("record ls -n schedules")).match(/^desk\/\S+/gm)!;
  const [first] = await keys();
  await node.run(`record set -n schedules ${first} note=checked`);
  for (let count = 0; count < 11; count++) await node.run("schedule run desk");
  expect(await keys()).toHaveLength(12);
  expect(await node.run(`record get -n schedules ${first}`)).not.toContain("startedAt");
  await node.run("record set -n schedules desk/tuesday shift=early");
  expect(await node.run("schedule ls")).toContain("\tok\t");
  const { err } = await node.attempt("export", at("all.jsonl"));
  expect(err).toContain("schedules (the runs of schedules)");
  const exported = readFileSync(at("all.jsonl"), "utf8");
  for (const text of ["late", "early", "checked"]) expect(exported).toContain(text);
  expect(exported).not.toContain("startedAt");
  await node.run("export -n schedules", at("named.jsonl"));
  expect(readFileSync(at("named.jsonl"), "utf8")).toContain("startedAt");
});

test("a user's values in councils hide no council, are not overwritten, and are exported", async () => {
  const { node, at } = await nodeOfTest();
  const put = (key: string, value: string) =>
    node.run(`kv put --multi -n councils ${key} ${value}`);
  await Promise.all(Array.from({ length: 100 }, (_, index) => put(`city-${index}`, "mayor")));
  await put("main", "town-hall");
  expect((await node.attempt("export", at("before.jsonl"))).err).not.toContain("voters");
  const { name } = JSON.parse(await node.run("id --json")) as { name: string };
  await node.run("council create main --voters", name);
  expect(await node.run("council ls")).toContain("main");
  await node.run("export", at("all.jsonl"));
  const exported = readFileSync(at("all.jsonl"), "utf8");
  expect(exported.match(/mayor|town-hall/g)).toHaveLength(101);
  expect(exported).not.toContain("epoch");
});
