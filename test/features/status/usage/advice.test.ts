import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { advice, deletionAdvice } from "../../../../src/features/status/usage/advice.ts";
import { root } from "../../../../harness/daemon-process.ts";
import { commandsIn } from "./crowded-node.ts";
import { fits, triedCommands } from "./tried-commands.ts";

test("each command that usage advises is run by a story", () => {
  const patterns = Object.values(triedCommands).flat();
  const { cannotShrink, ...others } = advice;
  const untried = [cannotShrink(1), ...Object.values(others), ...deletionAdvice.values()]
    .map((one) => (typeof one === "string" ? one : one("@name" as never, ["path"])))
    .flatMap(commandsIn)
    .filter((command) => !patterns.some((pattern) => fits(command, pattern)));
  expect(untried).toEqual([]);
});

test("no other file of the feature advises a command", () => {
  const folder = join(root, "src/features/status/usage");
  const advises = (name: string) =>
    /coterie (?!usage)/.test(readFileSync(join(folder, name), "utf8"));
  expect(readdirSync(folder).filter(advises)).toEqual(["advice.ts"]);
});
