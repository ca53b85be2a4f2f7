import { expect, test } from "vitest";
import type { Command } from "../../../src/cli/command.ts";
import { createProgram } from "../../../src/cli/main.ts";
import { processIo } from "../../../src/cli/output.ts";
import { commands } from "../../../src/commands.ts";
import { otherCommands, writers } from "./writers.ts";

async function takingPaths(command: Command): Promise<string[]> {
  await command.load();
  const inner = await Promise.all((command.commands as Command[]).map(takingPaths));
  if (inner.length > 0) return inner.flat();
  const names = command.registeredArguments.map((argument) => `<${argument.name()}>`);
  const usage = [...names, ...command.options.map(({ flags }) => flags)].join(" ");
  return /<(?:file|path|dir|directory)\b/.test(usage) ? [command.path] : [];
}

test("every command that takes a path is tried on each kind of disk, or is listed as needing no trial", async () => {
  const all = await takingPaths(createProgram(commands, processIo()));
  const untried = all.filter((path) => !writers.some(({ line }) => line.startsWith(`${path} `)));
  const listed = Object.values(otherCommands).flatMap((text) => text.split(/,\s+/));
  expect(listed.toSorted()).toEqual(untried.toSorted());
});
