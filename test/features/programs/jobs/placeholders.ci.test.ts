import { execFileSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { commandFor } from "../../../../src/features/programs/jobs/commands/placeholders.ts";
import { needsUnix, skipAllFor, unixOnly } from "../../../support/skipping.ts";
import { bySuite } from "../../../../harness/suite.ts";

test.each([
  ["{}", "a{.}b.txt", "a{.}b.txt"],
  ["{.}.jpg", "a{}b.txt", "a{}b.jpg"],
  ["{}", "-rf", "./-rf"],
  ["--name={}", "-rf", "--name=-rf"],
  ["{.}", ".hidden", ".hidden"],
])("%s with the file %s is %s", (word, name, filled) => {
  expect(commandFor(["cat", word], name)).toEqual(["cat", filled]);
});

const names = [
  "a.txt",
  "a  b.txt",
  "$(echo X).txt",
  "`echo X`",
  "it's",
  'a"b',
  "a\\b\nc",
  "*",
  "é;$&",
];

const shells = [
  "sh -c",
  "env bash -eo pipefail -c",
  "bash -Eec",
  "bash +x +o posix -c",
  "bash --rcfile /dev/null -c",
];

describe.each(bySuite(shells.slice(0, 1), shells))("in the script of %s", (shell) => {
  skipAllFor(unixOnly("sh"));

  function outputOf(script: string, name: string): string {
    const [program, ...words] = commandFor([...shell.split(" "), script], name);
    return execFileSync(program!, words, { encoding: "utf8" });
  }

  test.each([
    "printf '<%s>' {}",
    "printf '<%s>' '{}'",
    `printf '<%s>' "{}"`,
    `printf %s "$(printf '<%s>' '{}')"`,
    `: "it's" \\'; : "'"; printf %s "<{}>"`,
    "# it's a comment\nprintf '<%s>' {}",
  ])("a name is one word of data: %j", (script) => {
    expect(names.map((name) => outputOf(script, name))).toEqual(names.map((name) => `<${name}>`));
  });

  test("a name is not an option", () => {
    expect(outputOf("printf '<%s>' {} out/{.}", "-r f.txt")).toBe("<./-r f.txt><out/-r f>");
  });
});

test("the script that flock passes to a shell has the name as data", () => {
  needsUnix("sh");
  const script = commandFor(["flock", "lock", "-c", "printf '<%s>' {}"], "$(echo X) b").at(-1)!;
  expect(execFileSync("sh", ["-c", script], { encoding: "utf8" })).toBe("<$(echo X) b>");
});

test.each([
  ["sh", "-c", "eval cat {}"],
  ["sh", "-c", `bash -c 'cat "{}"'`],
  ["sh", "-c", "bash -e -o pipefail -c 'cat {}'"],
  ["sh", "-c", "flock lock -c 'cat {}'"],
  ["ssh", "host", "cat {}"],
  ["fish", "-c", "cat {}"],
  ["python3", "-c", "open('{}')"],
  ["node", "-e", "require('./{}')"],
])("a name that %s %s %j would parse is refused", (...words) => {
  expect(() => commandFor(words, "'$(echo X)")).toThrow(/would run as code/);
  expect(commandFor(words, "a.txt")[2]).toBe(words[2].replace("{}", "a.txt"));
});

test.each([
  [["sh", "-c", 'cat "$0"']],
  [["sh", "tool.sh", "-c"]],
  [["python3", "tool.py", "-c"]],
  [["wc", "-c"]],
  [["flock", "lock", "wc", "-c"]],
])("an argument of %j stays as it is", (words) => {
  expect(commandFor([...words, "{}"], "it's")).toEqual([...words, "it's"]);
});
