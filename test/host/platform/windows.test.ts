/** The rules for Windows that need no Windows. `test/windows` runs the program there. */
import { expect, test } from "vitest";
import { fileNameProblem } from "../../../src/host/platform/files/file-names.ts";
import { quoteForPowerShell } from "../../../src/host/platform/shell.ts";
import { parseProcessTable } from "../../../src/host/platform/processes/windows-process-table.ts";
import { membersIn } from "../../../src/host/platform/processes/windows-processes.ts";

test.each([
  "..\\x",
  "C:x",
  "a:stream",
  "CON",
  "nul.tar.gz",
  "Com1 .txt",
  "LPT¹",
  ".. ",
  "a.",
  "a?",
  "a\n",
])("%j is a file name, but not on Windows", (name) => {
  expect(fileNameProblem(name, false)).toBeUndefined();
  expect(fileNameProblem(name, true)).toContain("Windows");
});

test.each(["console", "com10", ".git", "a b.c", "été"])("%j is a file name everywhere", (name) => {
  expect(fileNameProblem(name, true)).toBeUndefined();
});

test.each([
  ["C:\\Users\\ann\\x.txt", "C:\\Users\\ann\\x.txt"],
  ["--data-dir", "--data-dir"],
  ["C:\\it's $mine", "'C:\\it''s $mine'"],
  ["a’b", "'a’’b'"],
  ["@pay", "'@pay'"],
  ["--", "'--'"],
  ["a,b", "'a,b'"],
  ["-a.b", "'-a.b'"],
  ["", "''"],
])("PowerShell takes %j as %s", (word, quoted) => {
  expect(quoteForPowerShell(word)).toBe(quoted);
});

test("the process table has times in UTC, or none", () => {
  const text =
    "4 0 null\r\n5012 880 20260301133000.250999+060\r\n64 8 20260301043000.000000-480\r\n";
  expect(parseProcessTable(text)).toEqual([
    { pid: 4, parent: 0, createdMs: Number.NaN },
    { pid: 5012, parent: 880, createdMs: Date.parse("2026-03-01T12:30:00.250Z") },
    { pid: 64, parent: 8, createdMs: Date.parse("2026-03-01T12:30:00Z") },
  ]);
});

const row = (pid: number, parent: number, second: number) => ({
  pid,
  parent,
  createdMs: 1_000 * second,
});
const root = row(10, 1, 100);
const [child, grandchild] = [row(11, 10, 101), row(12, 11, 102)];
/** Its parent was an earlier owner of the root's id. */
const older = row(20, 10, 50);
const [successor, successorsChild] = [row(10, 1, 200), row(21, 10, 201)];
const supervised = { pid: 10, startedAt: "100005", mark: 10 };
const recorded = { pid: 10, startedAt: "100005", leadsGroup: true } as const;

test.each([
  ["descendants", recorded, [root, child, grandchild, older], [], [10, 11, 12]],
  ["orphans of a supervised root", supervised, [child, grandchild, older], [], [11, 12]],
  ["no orphans of a root that may have ended long ago", recorded, [child, grandchild], [], []],
  ["nothing of the id's next owner", supervised, [successor, successorsChild, child], [], [11]],
  ["orphans of a member that was killed", recorded, [grandchild], [root, child], [12]],
])("a tree has %s", (_what, identity, table, known, pids) => {
  expect(membersIn(table, identity, known).map(({ pid }) => pid)).toEqual(pids);
});
