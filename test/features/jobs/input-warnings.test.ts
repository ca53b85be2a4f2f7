import { closeSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { devNull } from "node:os";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { inputWarnings } from "../../../src/features/jobs/commands/input-warnings.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

beforeEach(() => {
  const before = process.cwd();
  process.chdir(temporaryFolder());
  mkdirSync("data");
  for (const path of ["my.sh", "data/r.csv"]) writeFileSync(path, "text");
  return () => process.chdir(before);
});

const renamed = "in the job, the input data/r.csv is named r.csv";

test.each([
  [["./my.sh"], [], ["the job starts in an empty directory; to send ./my.sh, add --in my.sh"]],
  [["./my.sh"], ["my.sh"], []],
  [["sort", "data/r.csv"], ["data/r.csv"], [renamed]],
  [["sh", "-c", "sort <./data/r.csv"], ["data/r.csv"], [renamed]],
  [["data/r.csv"], ["data/r.csv"], [renamed]],
  [["sort", "r.csv"], ["data/r.csv"], []],
  [["sort", "data/r.csv"], ["data/"], []],
])("the command %j with the inputs %j", (words, inputs, warnings) => {
  expect(inputWarnings(words, inputs, undefined)).toEqual(warnings);
});

test("standard input that the job would not get is pointed out", () => {
  const [file, nothing] = [openSync("my.sh", "r"), openSync(devNull, "r")];
  onTestFinished(() => [file, nothing].forEach((fd) => closeSync(fd)));
  expect(inputWarnings(["wc"], [], file)).toEqual([expect.stringContaining("add --in -")]);
  expect(inputWarnings(["wc"], ["-"], file)).toEqual([]);
  expect(inputWarnings(["wc"], [], nothing)).toEqual([]);
});
