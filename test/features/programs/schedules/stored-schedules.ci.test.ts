import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, onTestFinished, test, vi } from "vitest";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { root } from "../../../../harness/daemon-process.ts";
import { nodeCommand } from "../../../support/fake-programs.ts";
import { nodeOfTest } from "../../../support/node-of-test.ts";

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

test("backup --every ends neither another schedule nor its encryption", async () => {
  const { node, at } = await nodeOfTest();
  await node.run("schedule add backup --every 1d --", ...nodeCommand("'mine'"));
  for (const name of ["first", "second"]) mkdirSync(at(name));
  const backUp = (to: string, ...more: string[]) =>
    node.attempt("backup --every 1d --to", at(to), ...more);
  const refused = { code: 1, err: expect.stringContaining("schedule rm backup") };
  expect(await backUp("first")).toMatchObject(refused);
  expect(readdirSync(at("first"))).toEqual([]);
  await node.run("schedule rm backup");
  const key = await identityToRecipient(await generateIdentity());
  for (const more of [[], ["--keep", "3"], ["--recipient", key]])
    expect(await backUp("first", ...more)).toMatchObject({ code: 0 });
  expect(await backUp("first")).toMatchObject(refused);
  expect(await backUp("second", "--recipient", key)).toMatchObject(refused);
});

test("a backup whose schedule is refused leaves the folder as it was", async () => {
  const { node, at } = await nodeOfTest();
  mkdirSync(at("backups"));
  for (let count = 0; count < 2; count++) await node.run("backup --to", at("backups"));
  const before = readdirSync(at("backups"));
  const refused = await node.attempt("backup --every 30s --keep 1 --to", at("backups"));
  expect(refused).toMatchObject({ code: 2, err: expect.stringContaining("whole minutes") });
  expect(readdirSync(at("backups"))).toEqual(before);
});

test("a backup that 0.9.0 scheduled runs without its Node, and other schedules stay", async () => {
  const { node, at } = await nodeOfTest();
  await node.stop();
  const [file, folder] = [at("node", "schedules.json"), at("backups")];
  mkdirSync(folder);
  const recorded = readFileSync(
    join(root, "test/migrations/fixtures/schedules-0.9.0.json"),
    "utf8",
  );
  const text = recorded.replaceAll('"/home/ann/backups"', JSON.stringify(folder));
  writeFileSync(file, text, { mode: 0o600 });
  vi.stubEnv("PATH", folder); // It has no Node either.
  onTestFinished(() => void vi.unstubAllEnvs());
  await node.start();

  const expected = JSON.parse(text);
  expected.schedules[0].command.splice(0, 2, join(root, "bin/coterie.js"));
  expect(JSON.parse(readFileSync(file, "utf8"))).toEqual(expected);
  await node.run("schedule run backup");
  await expect
    .poll(() => readdirSync(folder), { timeout: 30_000 })
    .toEqual([expect.stringMatching(/\.backup$/)]);

  await node.run("backup --every 1d --keep 7 --to", folder);
  expect(JSON.parse(readFileSync(file, "utf8"))).toEqual(expected);
});

test("a schedule for an unknown council is refused, and replaces nothing", async () => {
  const { node } = await nodeOfTest();
  await node.run("schedule add report --every 1d --", ...nodeCommand("'mine'"));
  const { code, err } = await node.attempt(
    "schedule add report --every 1d --council main --",
    ...nodeCommand("0"),
  );
  expect([code, err]).toEqual([1, expect.stringContaining("council create main")]);
  expect((await node.attempt("schedule ls")).out).toContain("mine");
});
