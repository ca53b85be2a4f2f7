import type { Reporter, TestModule } from "vitest/node";

/** Lists skipped tests by reason. If `isStrict`, any of them fails the run. */
export function skippedReporter(isStrict: boolean): Reporter {
  return {
    onTestRunEnd(modules) {
      const skipped = modules.flatMap(skippedIn);
      for (const [reason, tests] of Map.groupBy(skipped, (test) => test.reason)) {
        const files = [...new Set(tests.map(({ file }) => file))].toSorted();
        console.log(`Skipped ${tests.length}: ${reason}\n  ${files.join("\n  ")}`);
      }
      if (!isStrict || skipped.length === 0) return;
      console.log("Failed: no test may be skipped when COTERIE_TEST_STRICT is set.");
      process.exitCode = 1;
    },
  };
}

function skippedIn({ children, relativeModuleId: file }: TestModule) {
  return [...children.allTests()].flatMap((test) => {
    const result = test.result();
    return result.state === "skipped"
      ? [{ file, reason: result.note ?? "not selected, or its set-up failed" }]
      : [];
  });
}
