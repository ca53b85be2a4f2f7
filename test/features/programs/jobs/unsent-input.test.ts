import { mkdirSync, writeFileSync } from "node:fs";
import { beforeEach, expect, test } from "vitest";
import { checkNamedFiles } from "../../../../src/features/programs/jobs/commands/unsent-input.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

beforeEach(() => {
  const before = process.cwd();
  process.chdir(temporaryFolder());
  mkdirSync("data");
  for (const path of ["my.sh", "data/r.csv"]) writeFileSync(path, "text");
  return () => process.chdir(before);
});

const renamed = "in the job, the input data/r.csv is named r.csv";

test.each([
  [["./my.sh"], [], "the job starts in an empty directory, without ./my.sh"],
  [["sort", "data/r.csv"], ["data/r.csv"], renamed],
  [["sh", "-c", "sort <./data/r.csv | wc -l"], ["data/r.csv"], renamed],
  [["data/r.csv"], ["data/r.csv"], renamed],
])("the command %j with the inputs %j is refused", (words, inputs, message) => {
  expect(() => checkNamedFiles(words, inputs)).toThrow(message);
});

test.each([
  [["./my.sh"], ["my.sh"]],
  [["sort", "r.csv"], ["data/r.csv"]],
  [["sort", "data/r.csv"], ["data/"]],
  [["sh", "-c", "mkdir data; cp r.csv data/r.csv"], ["data/r.csv"]],
])("the command %j with the inputs %j is accepted", (words, inputs) => {
  expect(() => checkNamedFiles(words, inputs)).not.toThrow();
});

test("piped input that the job would not get is refused before the daemon is asked", async () => {
  const { code, err } = await runPiped(["run", "--", "wc", "-l"], "no-node", "a\nb\nc\n");
  expect([code, err]).toEqual([2, expect.stringMatching(/--in -.*<\/dev\/null/)]);
});
