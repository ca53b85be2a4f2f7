/** Reads the work tree into memory, and instruments `src` there. Later edits of the work tree do not affect a run. */
import { execFileSync } from "node:child_process";
import { lstatSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { instrument, type Mutant } from "./mutants.ts";

export type Checkout = {
  readonly root: string;
  /** Every file that git does not ignore. */
  readonly files: ReadonlyMap<string, { readonly bytes: Buffer; readonly mode: number }>;
  readonly mutants: readonly Mutant[];
};

export const probePath = "scripts/mutate/probe.ts";
/** Pages run only in a browser, where no mutant can be activated. */
const instrumented = /^src\/(?!pages\/shared\/|features\/status\/ui\/page\/).*(?<!\.d)\.ts$/;

export function git(root: string, ...words: string[]): string {
  return execFileSync("git", words, { cwd: root, encoding: "utf8", maxBuffer: 2 ** 28 });
}

export function readCheckout(root: string): Checkout {
  const files = new Map<string, { bytes: Buffer; mode: number }>();
  const mutants: Mutant[] = [];
  let conditions = 0;
  const listed = git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard");
  for (const path of listed.split("\0").toSorted()) {
    const stat = lstatSync(join(root, path), { throwIfNoEntry: false });
    if (!stat?.isFile()) continue;
    let bytes = readFileSync(join(root, path));
    if (instrumented.test(path)) {
      const result = instrument(path, bytes.toString(), conditions);
      const probe = posix.relative(posix.dirname(path), probePath);
      if (result.conditions > 0)
        bytes = Buffer.from(`import { $probe } from "${probe}"; ${result.text}`);
      conditions += result.conditions;
      mutants.push(...result.mutants);
    }
    files.set(path, { bytes, mode: stat.mode });
  }
  return { root, files, mutants };
}
