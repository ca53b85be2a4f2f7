import { expect, test } from "vitest";
import { needsUnix } from "../../../support/skipping.ts";
import { patient } from "../../../support/testnet.ts";
import { start } from "../../start-command.ts";

const words = "partition-test --split 1-1 --for 1s --writes 10 --data public,private".split(" ");

test("the round, the table and the last sentence give the same time", patient, async () => {
  const { code, said } = await start([...words, "--rounds", "1"]).ended;
  const ms = Number(/all data equal after (\d+) ms/.exec(said)?.[1]);
  expect(said).toMatch(new RegExp(` 1 +${ms} +${ms} `));
  const seconds = Number(/^passed: .* within ([\d.]+) s/m.exec(said)?.[1]);
  expect(Math.abs(1_000 * seconds - ms)).toBeLessThan(101);
  expect(said).not.toContain("unknown");
  expect(code).toBe(0);
});

test("after Ctrl-C, the last sentence says how far the test got", patient, async () => {
  needsUnix("signals");
  const { child, said, ended } = start(words);
  await expect.poll(said, { timeout: 120_000 }).toContain("items checked");
  child.kill("SIGINT");
  const last = expect.stringMatching(/^interrupted: the test stopped after \d+ rounds?$/);
  expect(await ended).toMatchObject({ code: 130, last });
});
