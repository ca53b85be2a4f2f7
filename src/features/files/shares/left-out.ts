/** Reports what was left out of a user's tree. */
import { plural } from "../../../cli/format.ts";
import { quotePath } from "../../../core/errors.ts";
import type { Withheld } from "../user-tree.ts";

const ignoredPathsMax = 5;

export type LeftOutPaths = {
  leftOut?: string[];
  ignored?: { count: number; paths: string[] };
};

/** A build may leave thousands of ignored files, so only the first are named. */
export function addLeftOut(report: LeftOutPaths, path: string, why: Withheld): void {
  if (why === "private") return void (report.leftOut ??= []).push(path);
  const ignored = (report.ignored ??= { count: 0, paths: [] });
  if (ignored.count++ < ignoredPathsMax) ignored.paths.push(path);
}

export function leftOutNotes({ leftOut = [], ignored }: LeftOutPaths): string[] {
  const notes = leftOut.map(
    (path) =>
      `left out ${quotePath(path)}: a data directory and a folder's .coterie are never sent`,
  );
  if (ignored === undefined) return notes;
  const { count, paths } = ignored;
  const names = paths.map(quotePath).join(", ") + (count > paths.length ? ", …" : "");
  return [
    ...notes,
    `left out ${plural(count, "path")} that git or a synchronized folder ignores: ${names}; to send them, add --include-ignored`,
  ];
}
