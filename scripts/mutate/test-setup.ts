/** Runs before each test file in a sandbox. */
import { flushCompileCache } from "node:module";
import * as fc from "fast-check";
import { afterAll, beforeEach, expect, inject } from "vitest";
import { beginTestFile } from "./probe.ts";

beginTestFile(expect.getState().testPath!);
// Any counterexample catches a mutant, so shrinking it would only take time.
fc.configureGlobal({ ...fc.readConfigureGlobal(), endOnFailure: true });
// Vitest kills its workers, which would otherwise write the cache when they exit.
afterAll(() => flushCompileCache());

const { only, expectedFailures } = inject("request");
let hasCaught = false;

beforeEach(({ task, skip, onTestFailed }) => {
  const name = task.fullTestName;
  if (hasCaught || (only !== undefined && name !== only)) skip();
  onTestFailed(() => void (hasCaught = expectedFailures?.includes(name) === false));
});
