import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";

function run(line: string) {
  const cwd = join(import.meta.dirname, "../..");
  return spawnSync(process.execPath, ["sim/main.ts", ...line.split(" ")], {
    cwd,
    encoding: "utf8",
    timeout: 60_000,
  });
}

test("the simulator's help lists its modes", () => {
  expect(run("--help")).toMatchObject({ status: 0, stdout: expect.stringContaining("--folders") });
});

test.each([
  ["--folder", "Unknown option '--folder'"],
  ["--from 1,000", "--from takes a number"],
  ["--seeds 1O", "--seeds takes a whole number"],
  ["--seeds 0", "--seeds takes a whole number"],
  ["--seeds 1 --network --folders", "cannot be combined"],
  ["--story missing.json", "cannot read the story"],
])("the simulator refuses %s with a message", (line, message) => {
  expect(run(line)).toMatchObject({ status: 2, stderr: expect.stringContaining(message) });
});
