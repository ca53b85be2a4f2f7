import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { root } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "./temporary-folder.ts";

const urlOf = (path: string): string => JSON.stringify(pathToFileURL(join(root, path)).href);

test("a violation that is caught fails its test, also in a process that the test starts", () => {
  const cwd = temporaryFolder();
  const setupFiles = [join(import.meta.dirname, "fail-on-violations.ts")];
  const config = {
    test: { globals: true, setupFiles, reporters: ["json"], outputFile: "results.json" },
  };
  writeFileSync(join(cwd, "vitest.config.mjs"), `export default ${JSON.stringify(config)};`);
  writeFileSync(
    join(cwd, "command.mjs"),
    `import { main } from ${urlOf("src/cli/main.ts")};
     import { invariant } from ${urlOf("src/core/invariant.ts")};
     await main(["--help"], { groups: [], synonyms: {} });
     try { invariant(false, "of a command"); } catch {}`,
  );
  writeFileSync(
    join(cwd, "a.test.js"),
    `import { execFileSync } from "node:child_process";
     import { invariant } from ${urlOf("src/core/invariant.ts")};
     import { plainEnvironment } from ${urlOf("harness/daemon-process.ts")};
     test("here", () => { try { invariant(false, "of this process"); } catch {} });
     test("there", () => void execFileSync(process.execPath, ["command.mjs"], { env: plainEnvironment() }));
     test("nowhere", () => invariant(true, "that holds"));`,
  );
  const vitest = join(root, "node_modules/vitest/vitest.mjs");
  spawnSync(process.execPath, [vitest, "run"], { cwd });
  const { testResults } = JSON.parse(readFileSync(join(cwd, "results.json"), "utf8"));
  expect(testResults[0].assertionResults).toMatchObject([
    { status: "failed", failureMessages: [expect.stringContaining("invariants: of this process")] },
    { status: "failed", failureMessages: [expect.stringContaining("invariants: of a command")] },
    { status: "passed" },
  ]);
});
