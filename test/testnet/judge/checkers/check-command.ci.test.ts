import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { checkHistory } from "../../../../testnet/judge/checkers/check.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { type Outcome, runMain } from "../../run-command.ts";
import { historyOf } from "./history-of.ts";

function check(model: string, lines: string, ...flags: string[]): Promise<Outcome> {
  const file = join(temporaryFolder(), "history.jsonl");
  writeFileSync(file, historyOf(lines));
  return runMain(["check", model, file, ...flags]);
}

test.each([
  ["register", "a invoke write 1; a info write; a invoke read; a fail read", "no operation"],
  ["leader", "a invoke lead; a fail lead", "no operation"],
  ["register", "a invoke write 1; a ok write", "no read"],
  ["set", "a invoke add 1; a ok add", "no read"],
  ["counter", "a invoke add 1; a ok add; a invoke read", "no read"],
  ["log", "a invoke append 1; a ok append", "no read"],
  ["register", "a invoke write 1; b invoke read; b ok read", "every read returned null"],
  ["set", "a invoke read; a ok read []; a invoke add 1; a ok add", "every read returned []"],
  ["counter", "a invoke read; a ok read 0", "every read returned 0"],
  ["log", "a invoke read; a ok read []", "every read returned []"],
])("a %s with %s is inconclusive", async (model, lines, why) => {
  await expect(check(model, lines)).rejects.toMatchObject({ code: "INCONCLUSIVE" });
  expect(await check(model, lines, "--allow-inconclusive")).toMatchObject({
    code: 0,
    err: expect.stringContaining(why),
  });
});

test.each([
  ["leader", "a invoke lead; b invoke lead; b fail lead", "1 ok, 1 failed, 0 unknown"],
  ["register", "a invoke write 1; b invoke read; b ok read 1", "1 ok, 0 failed, 1 unknown"],
  [
    "set",
    "a invoke add 1; a ok add; a invoke remove 1; a ok remove; a invoke read; a ok read []",
    "3 ok",
  ],
])("a %s with %s passes", async (model, lines, counts) => {
  expect(await check(model, lines)).toEqual({
    code: 0,
    out: expect.stringContaining(counts),
    err: "",
  });
});

test.each([
  ["queue", /^choose from register, counter, set, /],
  ["regster", /^did you mean "register"\? choose from /],
])("the unknown model %s is refused with a list of the models", async (model, hint) => {
  await expect(check(model, "a invoke read")).rejects.toMatchObject({
    code: "USAGE",
    message: `unknown model "${model}"`,
    hint: expect.stringMatching(hint),
  });
});

const writer = "a invoke write 1 @1; a ok write @2; a invoke write 2 @5; a ok write @6";

test("joined files are ordered by time, and the lines of the file are named", async () => {
  const joined = `b invoke read @3; b ok read @4; ${writer}`;
  const { code, out, err } = await check("register", joined);
  expect(code).toBe(1);
  expect(out).toMatch(/write 1 \(lines 3-4\).*\n.*read null \(lines 1-2\)/);
  expect(err).toContain("--order lines");
  expect((await check("register", joined, "--order", "lines", "--allow-inconclusive")).code).toBe(
    0,
  );
});

test.each<[string, (time: number) => unknown]>([
  ["seconds", (time) => 1_766_629_330 + time / 1_000],
  ["nanoseconds", (time) => 1.7e18 + time * 1e6],
  ["quotes", String],
  ["ISO 8601", (time) => `2026-03-01T12:00:00.00000${time}+01:00`],
])("times may be in %s", (_what, format) => {
  const problems = (value: string): readonly string[] => {
    const history = historyOf(`${writer}; b invoke read @3; b ok read ${value} @4`, format);
    return checkHistory(history, "register", { order: "auto" }).problems;
  };
  expect(problems("1")).toEqual([]);
  expect(problems("null")).toHaveLength(1);
});

test.each([
  [
    "equal times",
    "register",
    `${writer}; b invoke read @2; b ok read @3; b invoke read @7; b ok read 2 @8`,
  ],
  [
    "a handover at one time",
    "leader",
    "b invoke lead @2; b ok lead @3; a invoke lead @1; a ok lead @2",
  ],
  ["a slow clock", "register", `${writer}; b invoke read @-9; b ok read 2 @-8`],
  [
    "a fast clock",
    "register",
    `b invoke read @50; b ok read @51; ${writer}; b invoke read @57; b ok read 2 @58`,
  ],
  ["a clock that is set back", "register", `${writer}; a invoke read @0; a ok read 2 @1`],
])("there is no false alarm for %s", async (_what, model, lines) => {
  expect((await check(model, lines)).code).toBe(0);
});

test("joined files without times are inconclusive", async () => {
  const joined = ["a invoke write 1; a ok write", "b invoke read; b ok read 1"]
    .map((operation) => `${operation}\n`.repeat(10))
    .join("");
  await expect(check("register", joined)).rejects.toThrow("looks like joined files");
  await expect(check("register", joined, "--order", "time")).rejects.toThrow(/line 1 .*"time"/);
  expect((await check("register", joined, "--order", "lines")).code).toBe(0);
});

test("clients that take new names after an outage are not taken for joined files", async () => {
  const turn = (a: string, b: string): string =>
    `${a} invoke write 1; ${b} invoke read; ${a} ok write; ${b} ok read 1\n`.repeat(6);
  const outage = "0 invoke write 1; 1 invoke write 1; 0 info write; 1 info write\n";
  expect(await check("register", turn("0", "1") + outage + turn("2", "3"))).toMatchObject({
    code: 0,
    err: "",
  });
  const joined = turn("0", "1") + outage + turn("2", "3") + turn("4", "5");
  await expect(check("register", joined)).rejects.toThrow("looks like joined files");
});
