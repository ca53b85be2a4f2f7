import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { root } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "./temporary-folder.ts";

test.each([
  [false, 0],
  [true, 1],
])("a run names what it skipped; if strict is %s, it exits with %i", (isStrict, code) => {
  const cwd = temporaryFolder();
  writeFileSync(
    join(cwd, "vitest.config.mjs"),
    `import { skippedReporter } from ${JSON.stringify(join(import.meta.dirname, "skipped-reporter.ts"))};
     export default { test: { globals: true, reporters: [skippedReporter(${isStrict})] } };`,
  );
  writeFileSync(join(cwd, "a.test.js"), `test("a", ({ skip }) => skip("x is not installed"));`);
  const vitest = join(root, "node_modules/vitest/vitest.mjs");
  const { status, stdout } = spawnSync(process.execPath, [vitest, "run"], {
    cwd,
    encoding: "utf8",
  });
  expect(stdout).toContain("Skipped 1: x is not installed\n  a.test.js");
  expect(status).toBe(code);
});
