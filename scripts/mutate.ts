/** `npm run mutate` forces one condition of `src` at a time, and lists those that no test misses. test/README.md has the method. */
import { mkdirSync } from "node:fs";
import { join, posix } from "node:path";
import { acquireLock } from "../src/host/data-dir/lock.ts";
import { projects } from "../test/support/projects.ts";
import { parseFlags, refuse } from "./flags.ts";
import { type Checkout, readCheckout } from "./mutate/checkout.ts";
import { keyOf, type Mutant, shortHash } from "./mutate/mutants.ts";
import { Records, type Test } from "./mutate/records.ts";
import { Sandbox } from "./mutate/sandbox.ts";
import { Search, type Verdict, verdictLine } from "./mutate/search.ts";
import { addedSince, inTargets, pointTargets, readExplained, sample } from "./mutate/selection.ts";
import { surveyTests, tryMutants } from "./mutate/work.ts";

const help = `Usage: npm run mutate -- [OPTIONS] [PATH[:FUNCTION,...]]...

Which conditions; each of these narrows the choice:
  PATH                a directory or file in src, or only some of a file's functions
  --base COMMIT       those on lines that were added since this commit
  --points            those at the points of no return
  --other             those elsewhere
  --sample N          N mutants, drawn with --seed (default 1)
Which tests:
  --tiers A,B         Vitest projects, such as fast,ci (default fast)
  --tests FILE,FILE   only these files, which are surveyed and tried afresh
  --limit SECONDS     a mutant survives once tests of this length have passed (default 60)
How:
  --minutes N         starts no test after this long; the same command resumes
  --jobs N            tests at once (default 3)
  --fresh             tries the mutants again, as after a change of a test's support code
  --list              lists the mutants, and runs nothing

Results are kept in .mutate; delete it to survey the tests again.
Exits with 1 if a mutant survives without an explanation, and with 4 if the time runs out.`;

const { values, positionals } = parseFlags({
  help,
  allowPositionals: true,
  options: {
    base: { type: "string" },
    points: { type: "boolean" },
    other: { type: "boolean" },
    sample: { type: "string", default: "0" },
    seed: { type: "string", default: "1" },
    tiers: { type: "string", default: "fast" },
    tests: { type: "string" },
    limit: { type: "string", default: "60" },
    minutes: { type: "string", default: "0" },
    jobs: { type: "string", default: "3" },
    fresh: { type: "boolean" },
    list: { type: "boolean" },
  },
});
const root = join(import.meta.dirname, "..");
const folder = join(root, ".mutate");

function chooseMutants({ mutants: all }: Checkout): readonly Mutant[] {
  const { base, points, other, seed } = values;
  const size = Number(values.sample);
  if (positionals.length === 0 && base === undefined && !points && size === 0)
    refuse("Say what to mutate: paths, --base, --points or --sample.");
  let mutants = positionals.length > 0 ? inTargets(all, positionals) : all;
  if (base !== undefined) mutants = addedSince(mutants, root, base);
  if (points || other) {
    const guards = new Set(inTargets(all, pointTargets(root)));
    mutants = mutants.filter((mutant) => (guards.has(mutant) ? points : other));
  }
  return size > 0 ? sample(mutants, size, seed) : mutants;
}

function chooseTests({ files }: Checkout): Test[] {
  const ofTier = (tier: string): string[] =>
    projects.find(({ name }) => name === tier)?.files ??
    refuse(
      `There is no tier "${tier}"; choose from: ${projects.map(({ name }) => name).join(" ")}`,
    );
  const paths =
    values.tests?.split(",").map(posix.normalize) ?? values.tiers.split(",").flatMap(ofTier);
  return Array.from(new Set(paths), (path) => {
    const project = projects.find((each) => each.files.includes(path))?.name;
    if (project === undefined || !files.has(path)) refuse(`There is no test file ${path}.`);
    return { project, path, version: shortHash(files.get(path)!.bytes) };
  });
}

function countText(mutants: readonly Mutant[]): string {
  const conditions = new Set(mutants.map(({ id }) => id >> 1));
  return `${mutants.length} mutants of ${conditions.size} conditions`;
}

/** Resolves with undefined if the time ran out during the survey. */
async function judge(
  checkout: Checkout,
  mutants: readonly Mutant[],
  tests: readonly Test[],
): Promise<Verdict[] | undefined> {
  mkdirSync(join(folder, "records"), { recursive: true });
  const lock = await acquireLock(folder).catch(() => refuse(`Another run is using ${folder}.`));
  const records = new Records(join(folder, "records"), checkout.mutants);
  const jobs = Math.max(1, Math.floor(Number(values.jobs)));
  const sandboxes = Array.from({ length: jobs }, (_, job) => new Sandbox(join(folder, `${job}`)));
  const close = (): void => sandboxes.forEach((sandbox) => sandbox.close());
  process.once("exit", close);
  process.once("SIGINT", () => process.exit(130));
  for (const sandbox of sandboxes) await sandbox.fill(checkout);

  const budgetMs = Number(values.minutes) * 60_000 || Infinity;
  const work = { sandboxes, records, hasTime: () => performance.now() < budgetMs };
  const isNamed = values.tests !== undefined;
  await surveyTests(
    work,
    tests.filter((test) => isNamed || !records.surveyOf(test)),
  );
  const isSurveyed = tests.every((test) => records.surveyOf(test));
  const search = new Search(records, tests, checkout.mutants, {
    limitMs: Number(values.limit) * 1_000,
    isFresh: isNamed || values.fresh === true,
  });
  if (isSurveyed) await tryMutants(work, search, mutants);
  close();
  lock[Symbol.dispose]();
  return isSurveyed ? mutants.map((mutant) => search.verdictOf(mutant)) : undefined;
}

async function main(): Promise<number> {
  const checkout = readCheckout(root);
  const chosen = chooseMutants(checkout);
  if (values.list) {
    console.log([...chosen.map((mutant) => verdictLine(mutant)), countText(chosen)].join("\n"));
    return 0;
  }
  const tests = chooseTests(checkout);
  const explained = readExplained(root);
  const mutants = chosen.filter((mutant) => !explained.has(keyOf(mutant)));
  const verdicts = mutants.length === 0 ? [] : await judge(checkout, mutants, tests);
  const counts = { caught: 0, survived: 0, open: 0 };
  for (const [index, mutant] of mutants.entries()) {
    const verdict = verdicts?.[index];
    counts[verdict?.kind ?? "open"]++;
    if (verdict?.kind === "survived") console.log(verdictLine(mutant, verdict));
  }
  const { caught, survived, open } = counts;
  console.log(
    `${countText(chosen)}: ${caught} caught, ${chosen.length - mutants.length} explained, ${survived} survived`,
  );
  if (open > 0)
    console.log(`The time ran out with ${open} undecided. Run the same command to resume.`);
  if (survived > 0) return 1;
  return open > 0 ? 4 : 0;
}

process.exitCode = await main().catch((error: Error) => refuse(error.message));
