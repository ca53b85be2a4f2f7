/** Chooses the mutants of a run, and reads the two lists that people keep: the points of no return, and the explained survivors. */
import { globSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { parse } from "smol-toml";
import { git } from "./checkout.ts";
import { keyOf, type Mutant, shortHash } from "./mutants.ts";

/** A target is a directory, a file, or `file:function,function`. Throws if one has no condition, since it is probably mistyped. */
export function inTargets(mutants: readonly Mutant[], targets: readonly string[]): Mutant[] {
  const chosen = new Set<Mutant>();
  for (const target of targets) {
    const [typed = "", names] = target.split(":");
    const path = posix.normalize(typed).replace(/\/$/, "");
    const below = mutants.filter(({ file }) => file === path || file.startsWith(`${path}/`));
    for (const name of names?.replaceAll("#", "").split(",") ?? [undefined]) {
      const found = below.filter(({ scopes }) => name === undefined || scopes.includes(name));
      if (found.length === 0)
        throw new Error(
          `there is no condition in ${name === undefined ? path : `${path}:${name}`}`,
        );
      for (const mutant of found) chosen.add(mutant);
    }
  }
  return mutants.filter((mutant) => chosen.has(mutant));
}

/** The targets in the second column of the testing page's table. */
export function pointTargets(root: string): string[] {
  const page = readFileSync(join(root, "test/README.md"), "utf8");
  const section = page.split(/^## /m).find((text) => text.startsWith("Points of no return")) ?? "";
  const cells = section.split("\n").map((line) => line.split("|")[2] ?? "");
  return cells.flatMap((cell) => Array.from(cell.matchAll(/`(.+?)`/g), ([, at]) => `src/${at}`));
}

/** Keeps the conditions that begin on a line that the work tree has and `base` lacks. */
export function addedSince(mutants: readonly Mutant[], root: string, base: string): Mutant[] {
  const untracked = git(root, "ls-files", "-z", "--others", "--exclude-standard", "src").split(
    "\0",
  );
  const flags = ["--unified=0", "--no-prefix", "--no-color", "--no-ext-diff", "--find-renames"];
  const added = new Set<string>();
  let file = "";
  for (const line of git(root, "diff", ...flags, base, "--", "src").split("\n")) {
    if (line.startsWith("+++ ")) file = line.slice(4);
    const [, first, count = "1"] = /^@@ \S+ \+(\d+)(?:,(\d+))?/.exec(line) ?? [];
    if (first === undefined) continue;
    for (let index = 0; index < Number(count); index++)
      added.add(`${file}:${Number(first) + index}`);
  }
  return mutants.filter(
    (each) => untracked.includes(each.file) || added.has(`${each.file}:${each.line}`),
  );
}

/** Ranks by a hash of the seed and the name, so that edits elsewhere hardly change a sample. */
export function sample(mutants: readonly Mutant[], size: number, seed: string): Mutant[] {
  const ranked = mutants.map((mutant) => ({ mutant, rank: shortHash(`${seed} ${keyOf(mutant)}`) }));
  return ranked
    .toSorted((a, b) => (a.rank < b.rank ? -1 : 1))
    .slice(0, size)
    .map(({ mutant }) => mutant);
}

/** Returns the reasons why mutants change nothing, by their keys. */
export function readExplained(root: string): Map<string, string> {
  const lists = globSync("scripts/mutate/explained/*.toml", { cwd: root });
  return new Map(
    lists.flatMap((list) =>
      Object.entries(parse(readFileSync(join(root, list), "utf8"))).flatMap(([file, reasons]) =>
        Object.entries(reasons as Record<string, string>).map(
          ([name, reason]) => [`${file} ${name}`, reason] as const,
        ),
      ),
    ),
  );
}
