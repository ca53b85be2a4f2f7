import { mkdirSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { runPiped } from "../../support/cli-terminal.ts";
import { nodeCommand } from "../../support/fake-programs.ts";
import { nodeOfTest } from "../../support/node-of-test.ts";

test("schedules that cannot be read do not look like none", async () => {
  const { node, at } = await nodeOfTest();
  await node.stop();
  writeFileSync(at("node", "schedules.json"), "{");
  await node.start();
  for (const line of ["schedule ls", "schedule run report"]) {
    const { code, err } = await node.attempt(line);
    expect([code, err]).toEqual([1, expect.stringContaining("schedules.json is invalid")]);
  }
});

test("a restore with a new identity says that the schedules will run there too", async () => {
  const { node, at } = await nodeOfTest();
  await node.run("schedule add report --every 1d --", ...nodeCommand("0"));
  await node.run("backup", at("backup"));
  const { err } = await runPiped(["restore", at("backup"), "--new-identity"], at("second"));
  expect(err).toMatch(/schedules will also run on this one; .* schedule ls$/m);
  expect(err).not.toContain("hooks");
});

test("backup --every names the schedule that it replaces", async () => {
  const { node, at } = await nodeOfTest();
  await node.run("schedule add backup --every 1d --", ...nodeCommand("'mine'"));
  mkdirSync(at("backups"));
  const backUp = async () => (await node.attempt("backup --every 1d --to", at("backups"))).err;
  expect(await backUp()).toMatch(/replaced the schedule backup, which ran: .*'mine'/);
  expect(await backUp()).not.toContain("replaced");
});
