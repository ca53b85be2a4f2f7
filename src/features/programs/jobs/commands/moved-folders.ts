/** Finds the records of folders that were moved or copied. It compares contents, so it needs no marker in the user's folders. */
import { existsSync, statSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import type { BatchRecord, Placed } from "./batch-record.ts";
import { contentOf } from "./place-files.ts";

/** Adopts the record that explains the most files of an unknown `--out` folder. Resolves with that record's folder. */
export async function recogniseResults(
  target: BatchRecord,
  names: ReadonlySet<string>,
): Promise<string | undefined> {
  if (target.hasResults) return undefined;
  const contents = new Map<string, string | undefined>();
  let best: { readonly record: BatchRecord; readonly matches: Placed[] } | undefined;
  for (const record of target.others()) {
    const files = record.allPlaced();
    if (!files.some(({ name }) => name !== null && names.has(name))) continue;
    for (const { placed } of files)
      if (!contents.has(placed))
        contents.set(placed, await contentOf(join(target.folder, placed)).catch(() => undefined));
    const matches = files.flatMap(
      ({ placed }) => record.originOf(placed, contents.get(placed) ?? "") ?? [],
    );
    if (matches.length > (best?.matches.length ?? 0)) best = { record, matches };
  }
  if (best === undefined) return undefined;
  const { record, matches } = best;
  // In a moved folder, a file that differs was edited. In a copy, it may be anything.
  if (!existsSync(record.folder) && 2 * matches.length >= record.allPlaced().length)
    await target.takeOver(record, matches);
  else await target.copyFrom(record, matches);
  return record.folder;
}

/** Adopts the record of a moved or copied `--each` folder that had mostly the same jobs. Resolves with that folder. */
export async function recogniseInputs(
  source: BatchRecord,
  target: BatchRecord | undefined,
  own: Record<"submitted" | "task", ReadonlySet<string>>,
): Promise<string | undefined> {
  if (source.lastSubmissions.size > 0) return undefined;
  const others = source.others().toArray();
  const vanished = others.filter(({ folder }) => !existsSync(folder));
  const findBy = (field: keyof typeof own, among = vanished) =>
    among.find(({ lastSubmissions }) => {
      const same = [...lastSubmissions.values()].filter((line) =>
        own[field].has(line[field] ?? ""),
      );
      return same.length > 0 && 2 * same.length >= lastSubmissions.size;
    });
  // After an edit of a common input, only the tasks are the same.
  const moved = findBy("submitted") ?? findBy("task");
  const record = moved ?? (target?.hasResults ? findBy("submitted", others) : undefined);
  if (record === undefined) return undefined;
  if (moved === undefined || !predates(source, record)) {
    // It may be a new folder with equal files, whose user has seen no output. So the jobs are collected again.
    source.add([...record.lastSubmissions.values()]);
    return record.folder;
  }
  await source.takeOver(record);
  if (target?.hasResults === false && target !== source) {
    const former = resolve(record.folder, relative(source.folder, target.folder));
    const results = vanished.find(({ folder }) => folder === former);
    if (results !== undefined && predates(target, results)) await target.takeOver(results);
  }
  return record.folder;
}

/** A renamed folder is older than the last change of its former record. */
function predates({ folder }: BatchRecord, former: BatchRecord): boolean {
  return statSync(folder).birthtimeMs <= former.changedAtMs;
}
