import { spawnSync } from "node:child_process";
import { defineConfig } from "vitest/config";
import { projects } from "./test/support/projects.ts";
import { ShortReporter } from "./test/support/short-reporter.ts";
import { skippedReporter } from "./test/support/skipped-reporter.ts";
import { slowestReporter } from "./test/support/slowest-reporter.ts";

/** Each commit tries other cases, and always the same ones. Outside a checkout, the seed is 0. */
function seedOfCommit(): string {
  const { status, stdout } = spawnSync("git", ["rev-parse", "HEAD"], { encoding: "utf8" });
  return String(status === 0 ? Number.parseInt(stdout.slice(0, 7), 16) : 0);
}

const rootPattern = import.meta.dirname.replaceAll("\\", "/").replaceAll(/\W/g, "\\$&");

/**
 * Node loads `src` itself, which is faster than Vite's transform and its getter for each import.
 * Its exports are then read-only, so Vite keeps the modules that store-origin.test.ts alters.
 */
const sourceLoading = {
  external: [new RegExp(`^${rootPattern}/src/.*\\.ts$`)],
  inline: [/\/(platform\/os|store\/store-origin|daemon\/open-state)\.ts$/],
};

/** Projects do not extend the root, since they would then ignore `--maxWorkers`. */
const common = {
  env: {
    PROPERTY_SEED: process.env["PROPERTY_SEED"] ?? seedOfCommit(),
    // for threads and processes that run the sources: stripping types is most of their start
    NODE_COMPILE_CACHE: `${import.meta.dirname}/node_modules/.cache/coterie-tests`,
    // Testnets must not register in the real home directory.
    XDG_STATE_HOME: `${import.meta.dirname}/node_modules/.cache/coterie-state`,
  },
  setupFiles: ["test/support/property-seed.ts", "test/support/fail-on-violations.ts"],
  pool: "forks",
  server: { deps: sourceLoading },
  isolate: false, // loading and compiling the code again for each file takes a third of the CPU time
  testTimeout: 240_000, // This only ends a test that hangs. Each wait has a shorter limit.
  expect: { poll: { timeout: 25_000 } },
  hookTimeout: 240_000,
};

export default defineConfig({
  test: {
    projects: projects.map(({ name, files, isLong }) => ({
      test: { ...common, name, include: files, provide: { isLong } },
    })),
    maxWorkers: 4, // many tests wait for real processes
    teardownTimeout: 10_000,
    reporters: [
      new ShortReporter(),
      slowestReporter,
      skippedReporter(process.env["COTERIE_TEST_STRICT"] === "1"),
    ],
  },
});
