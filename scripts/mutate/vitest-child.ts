/** Keeps Vitest running in a sandbox, since starting it takes longer than most test files. Each request gets a fresh worker. */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createVitest, type Reporter, type TestModule } from "vitest/node";

export type TestFile = { readonly project: string; readonly path: string };
export type Request = {
  readonly files: readonly TestFile[];
  /** If set, the run ends at the first failure that is not among these. */
  readonly expectedFailures?: readonly string[];
};
export type FileResult = {
  readonly path: string;
  readonly ms: number;
  /** The names of the tests that failed, or `outsideTests`. */
  readonly failures: readonly string[];
};

const outsideTests = "(an import, a hook or an uncaught error)";
const root = process.cwd();
let request: Request = { files: [] };

const stopAtFailure: Reporter = {
  onTestCaseResult(test) {
    const isNew = request.expectedFailures?.includes(test.fullName) === false;
    if (isNew && test.result().state === "failed") void vitest.cancelCurrentRun("test-failure");
  },
};
const vitest = await createVitest("test", {
  root,
  watch: false,
  maxWorkers: 1,
  cache: false,
  reporters: [stopAtFailure],
});
for (const { config } of vitest.projects) {
  config.setupFiles.push(join(root, "scripts/mutate/test-setup.ts"));
  // The tests' temporary files are removed after each request, but Vitest's own must stay.
  config.env = { ...config.env, TMPDIR: join(tmpdir(), "t") };
}
await vitest.standalone();

function resultOf(path: string, module: TestModule | undefined, hasUncaught: boolean): FileResult {
  if (module === undefined) return { path, ms: 0, failures: [outsideTests] };
  const failures = Array.from(module.children.allTests("failed"), ({ fullName }) => fullName);
  const suites = [module, ...module.children.allSuites()];
  if (hasUncaught || suites.some((suite) => suite.errors().length > 0)) failures.push(outsideTests);
  return { path, ms: Math.round(module.diagnostic().duration), failures };
}

async function run({ files }: Request): Promise<FileResult[]> {
  vitest.state.clearErrors();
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

process.on("message", (next: Request) => {
  request = next;
  void run(next).then((results) => process.send!(results));
});
// This process leads a group, which must not outlive its parent however that ends.
process.on("disconnect", () => process.kill(-process.pid, "SIGKILL"));
process.send!("ready");
