import { expect, test } from "vitest";
import { runOnTerminal } from "../support/cli-terminal.ts";
import { featureCommands } from "../support/feature-commands.ts";

const { folder, here, outOf } = featureCommands();

test.each([
  ["kv", "put", "get"],
  ["log", "append", "tail"],
])("%s %s stores @FILE as text, and says how to store the file", async (noun, write, read) => {
  const value = `@${import.meta.filename}`;
  const warned = { code: 0, err: expect.stringContaining("--file") };
  expect(await here(noun, write, "k", value)).toMatchObject(warned);
  expect(await outOf(noun, read, "k")).toContain(value);
  expect(await runOnTerminal([noun, write, "k", "@typo.txt"], folder.path)).toMatchObject(warned);
});

test("a handle in a script, or a sentence, gets no warning", async () => {
  await outOf("kv", "put", "k", "@ann");
  const { err } = await runOnTerminal(["kv", "put", "k", "@ann hello"], folder.path);
  expect(err).not.toContain("warning");
});
