/** No test file and no mode of the simulator is left out of `.ci/run`. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { root } from "../harness/daemon-process.ts";
import { projects } from "./support/projects.ts";

const read = (file: string): string => readFileSync(join(root, file), "utf8");

/** Returns the words in the pattern's first group. */
function wordsIn(file: string, pattern: RegExp): string[] {
  const words = pattern.exec(read(file))?.[1]?.match(/\w[\w-]*/g);
  return words ?? expect.fail(`${file} does not match ${pattern}`);
}

const listInScript = (name: string): string[] =>
  wordsIn(".ci/run", new RegExp(`^${name}=\\(([^)]*)`, "m"));
const slowParts = listInScript("slow_parts");
const otherParts = listInScript("other_parts");

test("each test file belongs to a project", () => {
  const included = new Set(projects.flatMap(({ files }) => files));
  const exclude = ["**/node_modules", "dist"];
  const found = globSync("**/*.{test,spec}.{,*.}{ts,tsx,js}", { cwd: root, exclude });
  const leftOut = found.filter((file) => !included.has(file.replaceAll("\\", "/")));
  expect(leftOut, "CONTRIBUTING.md lists the names of test files").toEqual([]);
  expect(found).toHaveLength(included.size);
});

test("each project runs in exactly one stage of .ci/run all", () => {
  const scripts: Record<string, string> = JSON.parse(read("package.json")).scripts;
  const ofScripts = [...listInScript("common"), ...otherParts].flatMap((stage) => {
    const script = scripts[`test:${stage}`] ?? scripts[stage];
    return script?.match(/(?<=--project )\S+/g) ?? [];
  });
  const run = [...ofScripts, ...slowParts.map((part) => `slow:${part}`)];
  expect(run.toSorted()).toEqual(projects.map(({ name }) => name).toSorted());
});

test("each part runs on a schedule, and the manual says when else", () => {
  const parts = [...slowParts, ...otherParts];
  expect(wordsIn(".github/workflows/linux.yml", /part:\s+\[([^\]]*)/)).toEqual(parts);
  for (const part of parts) expect(read("docs/releasing.md")).toContain(`| \`${part}\` |`);
});

test("each mode of the simulator gets fresh seeds", () => {
  const flags = wordsIn("sim/modes.ts", /type ModeFlag =([^;]*)/);
  expect(listInScript("modes")).toEqual(expect.arrayContaining(flags));
});
