/** Keeps Vitest running in a sandbox, since starting it takes longer than most test files. */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createVitest, type TestModule } from "vitest/node";
import { endKeptWorkers, keptPool } from "./kept-worker.ts";

export type TestFile = { readonly project: string; readonly path: string };
export type Request = {
  readonly files: readonly TestFile[];
  /** Otherwise the worker of the last request is used again, with whatever that has left behind. */
  readonly isFresh: boolean;
  /** If set, only the test of this name runs. */
  readonly only?: string | undefined;
  /** If set, the run ends at the first failure that is not among these. */
  readonly expectedFailures?: readonly string[];
};
export type FileResult = {
  readonly path: string;
  readonly ms: number;
  /** The names of the tests that failed, or `outsideTests`. */
  readonly failures: readonly string[];
  readonly passed: number;
};

declare module "vitest" {
  interface ProvidedContext {
    request: Request;
  }
}

const outsideTests = "(an import, a hook or an uncaught error)";
const root = process.cwd();
const vitest = await createVitest("test", {
  root,
  watch: false,
  maxWorkers: 1,
  cache: false,
  reporters: [{}],
});
for (const { config } of vitest.projects) {
  Object.assign(config, { pool: keptPool.name, poolRunner: keptPool });
  config.setupFiles.push(join(root, "scripts/mutate/test-setup.ts"));
  // The tests' temporary files are removed with their worker, but Vitest's own must stay.
  config.env = { ...config.env, TMPDIR: join(tmpdir(), "t") };
}
await vitest.standalone();

function resultOf(path: string, module: TestModule | undefined, hasUncaught: boolean): FileResult {
  if (module === undefined) return { path, ms: 0, failures: [outsideTests], passed: 0 };
  const failures = Array.from(module.children.allTests("failed"), ({ fullName }) => fullName);
  const suites = [module, ...module.children.allSuites()];
  if (hasUncaught || suites.some((suite) => suite.errors().length > 0)) failures.push(outsideTests);
  const passed = [...module.children.allTests("passed")].length;
  return { path, ms: Math.round(module.diagnostic().duration), failures, passed };
}

async function run(request: Request): Promise<FileResult[]> {
  const { files, isFresh } = request;
  if (isFresh) await endKeptWorkers();
  vitest.provide("request", request);
  const { testModules, unhandledErrors } = await vitest.runTestSpecifications(
    files.map(({ project, path }) =>
      vitest.getProjectByName(project).createSpecification(join(root, path)),
    ),
  );
  return files.map(({ path }) => {
    const module = testModules.find(({ moduleId }) => moduleId === join(root, path));
    // Vitest does not say which of several files an uncaught error belongs to.
    return resultOf(path, module, files.length === 1 && unhandledErrors.length > 0);
  });
}

process.on("message", (request: Request) => {
  void run(request).then((results) => process.send!(results));
});
// This process leads a group, which must not outlive its parent however that ends.
process.on("disconnect", () => process.kill(-process.pid, "SIGKILL"));
process.send!("ready");
