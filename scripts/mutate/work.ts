/** Runs the surveys and the trials in several sandboxes, until they are done or the time is up. */
import type { Mutant } from "./mutants.ts";
import type { Records, Test } from "./records.ts";
import type { Sandbox } from "./sandbox.ts";
import { type Search, type Verdict, verdictLine } from "./search.ts";
import { hang, runTrial } from "./trial.ts";

export type Work = {
  readonly sandboxes: readonly Sandbox[];
  readonly records: Records;
  readonly hasTime: () => boolean;
};

/** The files of one request share a worker, which loads `src` once. */
const surveyFilesMax = 12;
const surveyMsMax = 600_000;

export async function surveyTests(work: Work, tests: readonly Test[]): Promise<void> {
  const { sandboxes, records, hasTime } = work;
  const waiting = [...tests];
  const survey = async (sandbox: Sandbox, files: readonly Test[]): Promise<void> => {
    const { results, flips } = await sandbox.run({ files, isFresh: true }, undefined, surveyMsMax);
    if (results === undefined && files.length > 1) {
      for (const file of files) if (hasTime()) await survey(sandbox, [file]);
      return;
    }
    for (const [index, file] of files.entries()) {
      const { path } = file;
      const result = results?.[index] ?? { path, ms: surveyMsMax, failures: [hang], passed: 0 };
      records.addSurvey(file, result, (results && flips.get(path)) ?? new Set());
      for (const name of result.failures) console.error(`fails without a mutant: ${path}: ${name}`);
    }
  };
  await Promise.all(
    sandboxes.map(async (sandbox) => {
      while (waiting.length > 0 && hasTime()) {
        console.error(`surveying: ${waiting.length} of ${tests.length} test files are left`);
        const size = Math.min(surveyFilesMax, Math.ceil(waiting.length / sandboxes.length / 4));
        await survey(sandbox, waiting.splice(0, size));
      }
    }),
  );
}

export async function tryMutants(
  work: Work,
  search: Search,
  mutants: readonly Mutant[],
): Promise<void> {
  const waiting = new Set<Mutant>();
  const report = (mutant: Mutant, verdict: Verdict): void =>
    console.error(`${verdict.kind}, ${waiting.size} left: ${verdictLine(mutant, verdict)}`);
  for (const mutant of mutants) {
    const verdict = search.verdictOf(mutant);
    if (verdict.kind === "open") waiting.add(mutant);
    else if (verdict.kind === "survived") report(mutant, verdict);
  }
  /** A test file never runs twice at once, since some use fixed ports. */
  const running = new Map<Test, Promise<void>>();
  const settle = async (sandbox: Sandbox, mutant: Mutant): Promise<void> => {
    waiting.delete(mutant);
    while (work.hasTime()) {
      const verdict = search.verdictOf(mutant);
      if (verdict.kind !== "open") return report(mutant, verdict);
      const test = verdict.next[0]!;
      if (!running.has(test)) {
        const trial = runTrial(sandbox, work.records, mutant, test);
        running.set(
          test,
          trial.finally(() => running.delete(test)),
        );
      }
      await running.get(test);
    }
  };
  // A source file stays with one sandbox, whose worker then has its tests loaded and warm.
  const files = Map.groupBy(waiting, ({ file }) => file).values();
  await Promise.all(
    work.sandboxes.map(async (sandbox) => {
      for (const ofFile of files) for (const mutant of ofFile) await settle(sandbox, mutant);
    }),
  );
}
