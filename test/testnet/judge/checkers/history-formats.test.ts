import { truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { checkHistory } from "../../../../testnet/judge/checkers/check.ts";
import { testnetLimits } from "../../../../testnet/lab/limits.ts";
import {
  historyPath,
  keepHistory,
  readHistory,
} from "../../../../testnet/lab/record/history-file.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { runMain } from "../../run-command.ts";
import { slowTest } from "../../../../harness/suite.ts";

const json = (type: string, f: string, value: string) =>
  `{"process": 0, "type": "${type}", "f": "${f}", "value": ${value}}`;
const edn = (type: string, f: string, value: string) =>
  `{:process 0, :type :${type}, :f :${f}, :value ${value}, :time 1766629330000000001}`;

function writeThenRead(written: string, read: string, line = json): string[] {
  return [
    line("invoke", "write", written),
    line("ok", "write", written),
    line("invoke", "read", read),
    line("ok", "read", read),
  ];
}

const check = (lines: string[], options = {}) =>
  checkHistory(lines.join("\n"), "register", options);

test.each([
  ["9007199254740993", "9007199254740992", 1, json],
  ["9007199254740993", "9007199254740993.0", 0, json],
  ["9007199254740993", '"9007199254740993"', 1, json],
  ["[-9007199254740993]", "[-9007199254740992]", 1, json],
  ["1e18", "1000000000000000000", 0, json],
  ['{"a": 1, "b": 2}', '{"b": 2.0, "a": 1}', 0, json],
  ["9007199254740993", "9007199254740992", 1, edn],
  ["9007199254740993", "9007199254740993N", 0, edn],
  ["#{1 2}", "#{2 1}", 0, edn],
  ["3", "nil", 1, edn],
])("writing %s and reading %s makes %d problems", (written, read, count, line) => {
  expect(check(writeThenRead(written, read, line)).problems).toHaveLength(count);
});

const stale = writeThenRead("1", "2");
const staleEdn = writeThenRead("1", "2", edn);

test.each([
  ["faults", [...stale, '{"process": "nemesis", "type": "info", "f": "start"}']],
  [
    "EDN",
    [...staleEdn, '{:process :nemesis, :type :info, :f :start, :value [:cut {"n1" #{"n2"}}]}'],
  ],
  ["EDN records", staleEdn.map((line) => `#jepsen.history.Op${line}`)],
  ["a vector", [`[${staleEdn.join("\n ")}]`]],
  ["an array", [`[${stale.join(",\r\n")}`, "]"]],
])("a history with %s has the same verdict", (_what, lines) => {
  expect(check(lines)).toEqual(check(stale));
});

test.each([1, 4])("a misspelt value on line %d is named", (line) => {
  const lines = stale.with(line - 1, stale[line - 1]!.replace("value", "val"));
  expect(() => check(lines)).toThrow(new RegExp(`line ${line} .* has no "value"`));
});

test("a history without any value is refused", () => {
  expect(() => check(stale.map((line) => line.replace("value", "data")))).toThrow(
    /line 1 .*no "value"/,
  );
});

test("keys above 2^53 stay apart", () => {
  const lines = writeThenRead("1", "null").map((line, at) =>
    line.replace("{", `{"key": 900719925474099${at < 2 ? 2 : 3}, `),
  );
  expect(check(lines).problems).toEqual([]);
});

test("independent keys are checked one by one, and the option is suggested", () => {
  const independent = true;
  const lines = writeThenRead('["x", 3]', '["y", null]');
  expect(check(lines, { independent }).problems).toEqual([]);
  expect(check(lines).problems[0]).toContain("--independent");
  expect(check(writeThenRead('["x", 3]', '["x", null]'), { independent }).problems[0]).toMatch(
    /^key x/,
  );
  expect(() => check(stale, { independent })).toThrow(/line 1 .*\[key, value\]/);
});

test("a history may be UTF-16", async () => {
  const file = join(temporaryFolder(), "history.jsonl");
  writeFileSync(file, `\ufeff${writeThenRead("1", "1").join("\r\n")}`, "utf16le");
  expect(await runMain(["check", "register", file])).toMatchObject({ code: 0 });
});

const asArray = (lines: string[], indent?: number): string =>
  JSON.stringify(JSON.parse(`[${lines.join(",")}]`), null, indent);

test.each([
  ["an indented array", asArray(stale, 2), "(lines 14-20)"],
  ["an array on one line", asArray(stale), "(events 3-4)"],
  ["indented objects", stale.join("\n").replaceAll(", ", ",\n  "), "(lines 9-13)"],
  ["an EDN list", `; a {comment\n(${staleEdn.join("\n").replaceAll(",", "\n")})`, "(lines 12-17)"],
])("a contradiction in %s is found and located", (_what, text, place) => {
  expect(check([text]).problems).toEqual([expect.stringContaining(`read 2 ${place}`)]);
});

test("brackets and quotes in a string do not end an event", () => {
  const value = JSON.stringify('}]";{\\');
  expect(check([asArray(writeThenRead(value, value), 2)])).toMatchObject({
    operations: 2,
    problems: [],
  });
});

test.each([
  ["a cut event", asArray(stale, 2).slice(0, -9), /^line 20 .*not JSON/],
  ["a wrong event", asArray(stale).replace('"ok"', '"done"'), /^event 2 .*"type"/],
  ["deep JSON", json("invoke", "write", "[".repeat(1e6)), /^line 1 .*levels/],
  ["deep EDN", edn("invoke", "write", "(".repeat(1e6)), /^line 1 .*levels/],
  ["a huge event", json("invoke", "write", `"${"x".repeat(2 ** 23)}"`), /^line 1 .*characters/],
])("a history with %s is refused", (_what, text, message) => {
  expect(() => check([text])).toThrow(message);
});

test("a testnet's history beyond the limit is not read, but kept", () => {
  const dir = temporaryFolder();
  writeFileSync(historyPath(dir), "");
  truncateSync(historyPath(dir), testnetLimits.historyBytesMax + 1);
  expect(() => readHistory(dir)).toThrow("a history must be at most");
  expect(keepHistory(dir)).toBeDefined();
});

slowTest.each(["check register", "run"])("testnet %s refuses an endless file", async (command) => {
  needsUnix("special files");
  const words = [...command.split(" "), "/dev/zero"];
  await expect(runMain(words)).rejects.toMatchObject({ code: "TOO_LARGE" });
});
