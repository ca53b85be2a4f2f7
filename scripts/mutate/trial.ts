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
const usesMax = 200;
/** Only a fresh worker decides that the tests hang, so a used one can give up early. */
const timeoutMsOf = ({ ms }: Survey, isFresh: boolean): number =>
  isFresh ? 3 * ms + 30_000 : 2 * ms + 10_000;

export async function runTrial(
  sandbox: Sandbox,
  records: Records,
  mutant: Mutant,
  test: Test,
): Promise<void> {
  const survey = records.surveyOf(test)!;
  const files = [test];
  const attempt = async (isFresh: boolean, only?: string): Promise<Outcome> => {
    const request = { files, isFresh, only, expectedFailures: survey.failures };
    const { results, flips } = await sandbox.run(request, mutant.id, timeoutMsOf(survey, isFresh));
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
    if (!isTestName(failure)) return false;
    const control = { files, isFresh: false, only: failure };
    const [result] =
      (await sandbox.run(control, undefined, timeoutMsOf(survey, false))).results ?? [];
    return result?.failures.length === 0 && result.passed > 0;
  };

  const decide = async (): Promise<Outcome> => {
    if (sandbox.uses >= usesMax) return attempt(true);
    const likeliest = lastCatcher(records, mutant, test);
    const guess = likeliest === undefined ? undefined : await attempt(false, likeliest);
    const outcome = guess?.failure === undefined ? await attempt(false) : guess;
    return (await counts(outcome)) ? outcome : attempt(true);
  };

  const { failure, hasFlipped } = await decide();
  if (failure !== undefined && !hasFlipped) console.error(`flaky: ${test.path}: ${failure}`);
  records.addTrial({
    mutant: keyOf(mutant),
    mutantVersion: mutant.version,
    test: test.path,
    testVersion: test.version,
    ...(failure !== undefined && hasFlipped && { caughtBy: failure }),
  });
}

/** The test in this file that last caught the mutant, or else another one in its function. It runs alone first. */
function lastCatcher({ trials }: Records, mutant: Mutant, { path }: Test): string | undefined {
  const catches = trials.filter(({ test, caughtBy }) => test === path && isTestName(caughtBy));
  const trial =
    catches.findLast((each) => each.mutant === keyOf(mutant)) ??
    catches.findLast((each) => each.mutantVersion === mutant.version);
  return trial?.caughtBy;
}

/** A hang, and an error outside the tests, are named in parentheses. */
function isTestName(failure: string | undefined): boolean {
  return failure?.startsWith("(") === false;
}
