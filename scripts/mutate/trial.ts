/**
 * Runs one test file with one mutant. A catch needs a test that passes without the mutant, and a run in which the mutant changed a value.
 *
 * A used worker is much quicker, but may be spoilt by an earlier mutant, and has evaluated its modules already. So its result counts only
 * if the mutant changed a value there, and the test that failed then passes without it. In any other case, a fresh worker decides.
 */
import { keyOf, type Mutant } from "./mutants.ts";
import type { Records, Survey, Test } from "./records.ts";
import type { Sandbox } from "./sandbox.ts";

type Outcome = { readonly failure: string | undefined; readonly hasFlipped: boolean };

export const hang = "(the tests hang)";
/** Bounds the timers and the memory that failed tests leave behind. */
const usesMax = 60;
const timeoutMsOf = ({ ms }: Survey): number => 3 * ms + 30_000;

export async function runTrial(
  sandbox: Sandbox,
  records: Records,
  mutant: Mutant,
  test: Test,
): Promise<void> {
  const survey = records.surveyOf(test)!;
  const files = [test];
  const attempt = async (isFresh: boolean): Promise<Outcome> => {
    const request = { files, isFresh, expectedFailures: survey.failures };
    const { results, flips } = await sandbox.run(request, mutant.id, timeoutMsOf(survey));
    return {
      failure: results
        ? results[0]!.failures.find((name) => !survey.failures.includes(name))
        : hang,
      hasFlipped: flips.get(test.path)?.has(mutant.id) === true,
    };
  };
  const counts = async ({ failure, hasFlipped }: Outcome): Promise<boolean> => {
    if (!hasFlipped) return failure === undefined && records.flips(survey, mutant) !== true;
    if (failure === undefined) return true;
    if (failure.startsWith("(")) return false;
    const control = { files, isFresh: false, only: failure };
    const [result] = (await sandbox.run(control, undefined, timeoutMsOf(survey))).results ?? [];
    return result?.failures.length === 0 && result.passed > 0;
  };

  const isFresh = sandbox.uses >= usesMax;
  let outcome = await attempt(isFresh);
  if (!isFresh && !(await counts(outcome))) outcome = await attempt(true);
  const { failure, hasFlipped } = outcome;
  if (failure !== undefined && !hasFlipped) console.error(`flaky: ${test.path}: ${failure}`);
  records.addTrial({
    mutant: keyOf(mutant),
    mutantVersion: mutant.version,
    test: test.path,
    testVersion: test.version,
    ...(failure !== undefined && hasFlipped && { caughtBy: failure }),
  });
}
