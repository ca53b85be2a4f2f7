import { expect, test } from "vitest";
import { runOnTerminal } from "../../harness/cli-terminal.ts";
import { featureCommands } from "../support/feature-commands.ts";

const { folder, here, outOf } = featureCommands();

test.each([
  ["kv", "put", "get"],
  ["log", "append", "tail"],
])("%s %s refuses @FILE, and says how to store the file", async (noun, write, read) => {
  await outOf(noun, write, "k", "before");
  const err = expect.stringContaining("--file");
  expect(await here(noun, write, "k", `@${import.meta.filename}`)).toMatchObject({ code: 2, err });
  expect(await outOf(noun, read, "k")).toMatch(/before\s*$/);
  const warned = { code: 0, err };
  expect(await runOnTerminal([noun, write, "k", "@typo.txt"], folder.path)).toMatchObject(warned);
});

test("a handle in a script, or a sentence, gets no warning", async () => {
  await outOf("kv", "put", "k", "@ann");
  await outOf("kv", "put", "k", `@${import.meta.dirname}`);
  const { err } = await runOnTerminal(["kv", "put", "k", "@ann hello"], folder.path);
  expect(err).not.toContain("warning");
});
