/**
 * Decides which test file to run with which mutant. A test can catch a mutant only if the condition has the other value at least once, so
 * a survey first notes that for every test file. The likeliest and quickest of those files run first.
 */
import { basename, dirname } from "node:path";
import { keyOf, type Mutant } from "./mutants.ts";
import type { Records, Survey, Test, Trial } from "./records.ts";

export type Verdict =
  | { readonly kind: "caught"; readonly test: string; readonly by: string }
  | { readonly kind: "survived"; readonly passed: number; readonly reaching: number }
  /** `next` has the tests to try, the best first. */
  | { readonly kind: "open"; readonly next: readonly Test[] };

/** What a run costs besides its tests. */
const startMs = 1_500;
/** A longer file runs only under a limit that has room for it. */
const longFileMs = 30_000;

/** Names the mutant's place, and for a survivor what was tried. */
export function verdictLine({ file, line, name, forced }: Mutant, verdict?: Verdict): string {
  const place = `${file}:${line}  ${name}`;
  if (verdict?.kind !== "survived") return place;
  const { passed, reaching } = verdict;
  if (reaching === 0) return `${place}  [never ${!forced} in a test]`;
  return `${place}  [${passed} of ${reaching} test files passed]`;
}

export class Search {
  readonly #records: Records;
  readonly #tests: readonly Test[];
  readonly #byFile: ReadonlyMap<string, readonly Mutant[]>;
  readonly #limitMs: number;
  readonly #firstTrial: number;

  /** A mutant survives once tests that took `limitMs` in their survey have passed. With `isFresh`, earlier trials only guide the order. */
  constructor(
    records: Records,
    tests: readonly Test[],
    all: readonly Mutant[],
    { limitMs, isFresh }: { limitMs: number; isFresh: boolean },
  ) {
    this.#records = records;
    this.#tests = tests;
    this.#byFile = Map.groupBy(all, ({ file }) => file);
    this.#limitMs = limitMs;
    this.#firstTrial = isFresh ? records.trials.length : 0;
  }

  /** Every test must have its survey. A trial counts until the mutated function or the test file changes. */
  verdictOf(mutant: Mutant): Verdict {
    const key = keyOf(mutant);
    const trials = this.#records.trials
      .slice(this.#firstTrial)
      .filter((trial) => trial.mutant === key && trial.mutantVersion === mutant.version);
    const trialOf = ({ path, version }: Test): Trial | undefined =>
      trials.findLast((trial) => trial.test === path && trial.testVersion === version);
    const caught = this.#tests.map(trialOf).find((trial) => trial?.caughtBy !== undefined);
    if (caught) return { kind: "caught", test: caught.test, by: caught.caughtBy! };

    const reaching = this.#ranked(mutant);
    const passed = reaching.filter(trialOf);
    const spentMs = passed.reduce((sum, test) => sum + this.#costMs(test), 0);
    const fits = (test: Test): boolean =>
      spentMs < this.#limitMs && this.#costMs(test) <= Math.max(this.#limitMs, longFileMs);
    const next = reaching.filter(
      (test) => !trialOf(test) && (fits(test) || this.#hasCaught(test, mutant)),
    );
    if (next.length > 0) return { kind: "open", next };
    return { kind: "survived", passed: passed.length, reaching: reaching.length };
  }

  #ranked(mutant: Mutant): Test[] {
    const nearby = this.#records.trials.filter((trial) =>
      trial.mutant.startsWith(`${mutant.file} `),
    );
    const rated = this.#tests.flatMap((test) => {
      const reach = this.#reach(this.#records.surveyOf(test)!, mutant);
      if (reach === 0) return [];
      const tried = nearby.filter((trial) => trial.test === test.path);
      const caught = tried.filter((trial) => trial.caughtBy !== undefined);
      const chance = caught.some((trial) => trial.mutant === keyOf(mutant))
        ? 100
        : (caught.length + nearness(test.path, mutant.file)) / (tried.length + 2);
      return { test, rating: (reach * chance) / this.#costMs(test) };
    });
    return rated.toSorted((a, b) => b.rating - a.rating).map(({ test }) => test);
  }

  /** A survey that is older than the mutant can only say whether the test gets near it, which saves surveying again after each edit. */
  #reach(survey: Survey, mutant: Mutant): number {
    const flips = this.#records.flips(survey, mutant);
    if (flips !== undefined) return Number(flips);
    const known = (mutants: readonly Mutant[]): boolean[] =>
      mutants.flatMap((other) => this.#records.flips(survey, other) ?? []);
    const inFile = known(this.#byFile.get(mutant.file)!);
    if (inFile.length > 0) return inFile.includes(true) ? 0.3 : 0;
    const beside = [...this.#byFile].filter(([file]) => dirname(file) === dirname(mutant.file));
    const inFolder = known(beside.flatMap(([, mutants]) => mutants));
    return inFolder.length === 0 || inFolder.includes(true) ? 0.1 : 0;
  }

  /** A test that has caught the mutant before is tried again after an edit, whatever the limit. */
  #hasCaught({ path }: Test, mutant: Mutant): boolean {
    const key = keyOf(mutant);
    return this.#records.trials.some(
      (trial) => trial.mutant === key && trial.test === path && trial.caughtBy !== undefined,
    );
  }

  #costMs(test: Test): number {
    return this.#records.surveyOf(test)!.ms + startMs;
  }
}

/** Tests mirror `src`, though not in its deepest folders. */
function nearness(test: string, source: string): number {
  if (basename(test).split(".")[0] === basename(source, ".ts")) return 1.5;
  const mirrored = dirname(test).replace(/^test/, "src");
  return mirrored !== "src" && source.startsWith(`${mirrored}/`) ? 0.7 : 0.15;
}
