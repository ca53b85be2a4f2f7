/**
 * Replays the merges of git repositories: `npm run bench -- git-merges REPOSITORY...`. Each text file that both parents changed is merged
 * as a folder would, and as `doc edit` would, and the results are compared with git's.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { mergeTexts } from "../../src/crdt/merge-text.ts";
import { mergeLines } from "../../src/features/files/folders/model/merge-lines.ts";
import { type Measurement, report, rounded, withTemporaryFolder } from "../support/measurement.ts";

type Versions = { readonly name: string; readonly texts: readonly [string, string, string] };

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { verbose: { type: "boolean" }, only: { type: "string", default: "*" } },
});
const maxBuffer = 2 ** 28;
/** From a letter or digit to the last one before white space, a quote, a bracket or a vertical bar. */
const wordPattern = /[\p{L}\p{N}](?:[^\s|"`()[\]{}<>]*[\p{L}\p{N}])?/gu;
const roads = { folder: mergeLines, "doc edit": mergeTexts };

/** Yields the base and both parents' versions, once for each distinct triple. */
function* versionsIn(repository: string): Generator<Versions> {
  const git = (...words: string[]): string =>
    execFileSync("git", ["-C", repository, ...words], { encoding: "utf8", maxBuffer });
  const changed = (from: string, to: string): Map<string, string[]> => {
    const rows = git("diff-tree", "-r", "--diff-filter=M", from, to, "--", values.only);
    const matches = rows.matchAll(/^:100\d+ 100\d+ (\w+) (\w+) M\t(.*)$/gm);
    return new Map(Array.from(matches, ([, before, after, path]) => [path!, [before!, after!]]));
  };
  const seen = new Set<string>();
  const merges = git("rev-list", "--min-parents=2", "--max-parents=2", "--parents", "HEAD");
  for (const [, commit, one, other] of merges.matchAll(/^(\w+) (\w+) (\w+)$/gm)) {
    const found = spawnSync("git", ["-C", repository, "merge-base", one!, other!]);
    if (found.status !== 0) continue; // The histories are unrelated.
    const base = found.stdout.toString().trim();
    const theirs = changed(base, other!);
    for (const [path, [before, mine]] of changed(base, one!)) {
      const blobs = [before!, mine!, theirs.get(path)?.[1] ?? mine!];
      if (blobs[2] === mine || seen.has(blobs.join())) continue;
      seen.add(blobs.join());
      const [a, b, c] = blobs.map((blob) => git("cat-file", "blob", blob));
      if (!/[\0\uFFFD]/.test(a! + b! + c!))
        yield { name: `${commit} ${path}`, texts: [a!, b!, c!] };
    }
  }
}

/** Undefined for a conflict. */
function mergedByGit(folder: string, { texts }: Versions): string | undefined {
  const names = ["base", "mine", "theirs"];
  for (const [at, name] of names.entries()) writeFileSync(join(folder, name), texts[at]!);
  const words = ["merge-file", "--stdout", "mine", "base", "theirs"];
  const { status, stdout } = spawnSync("git", words, { cwd: folder, encoding: "utf8", maxBuffer });
  return status === 0 ? stdout : undefined;
}

function newWords(text: string, { texts: [, mine, theirs] }: Versions): string[] {
  const wordsOf = (whole: string): string[] => whole.match(wordPattern) ?? [];
  const written = new Set(wordsOf(`${mine} ${theirs}`));
  return wordsOf(text).filter((word) => !written.has(word));
}

async function* measure(folder: string, repository: string): AsyncGenerator<Measurement> {
  const cases = Array.from(versionsIn(repository), (each) => ({
    ...each,
    git: mergedByGit(folder, each),
  }));
  for (const [road, merge] of Object.entries(roads)) {
    const counts = { clean: 0, refused: 0, different: 0, conflicts: 0, conflictsMerged: 0 };
    let invented = 0;
    for (const each of cases) {
      const text = merge(...each.texts);
      const note = (what: string): void =>
        void (values.verbose && console.log(`${road}: ${each.name}: ${what}`));
      const words = newWords(text ?? "", each);
      if (words.length > 0) note(`has ${words.join(" ")}`);
      invented += Number(words.length > 0);
      counts[each.git === undefined ? "conflicts" : "clean"]++;
      if (each.git === undefined) counts.conflictsMerged += Number(text !== undefined);
      else if (text !== each.git) {
        const outcome = text === undefined ? "refused" : "different";
        counts[outcome]++;
        note(outcome);
      }
    }
    const value = rounded((100 * (counts.refused + counts.different)) / counts.clean);
    yield {
      what: `${road}: git's clean merges with another result`,
      wanted: 3,
      value,
      unit: "%",
      details: counts,
    };
    yield {
      what: `${road}: results with a word that neither parent has`,
      wanted: 0,
      value: invented,
      unit: "files",
      details: {},
    };
  }
}

for (const repository of positionals.length > 0 ? positionals : ["."]) {
  console.log(repository);
  const failed = process.exitCode;
  await withTemporaryFolder((folder) => report(measure(folder, repository), { json: false }));
  process.exitCode ||= failed;
}
