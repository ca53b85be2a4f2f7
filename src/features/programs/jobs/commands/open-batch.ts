/** Works out the jobs of a `run --each`, from its files and from what earlier commands have recorded. */
import { readdirSync, realpathSync } from "node:fs";
import { join, relative } from "node:path";
import type { CommandContext } from "../../../../cli/context.ts";
import { quotePath } from "../../../../core/errors.ts";
import type { JobRequest } from "../submitter/submit.ts";
import { Batch } from "./batch.ts";
import { BatchRecord } from "./batch-record.ts";
import { hashOf, keysOf, taskOf } from "./job-keys.ts";
import { type InputChoices, pathsText } from "./job-requests.ts";
import { recogniseInputs, recogniseResults } from "./moved-folders.ts";

type BatchOptions = {
  readonly each: string;
  readonly target: BatchRecord | undefined;
  readonly resume: boolean;
  readonly nowMs: number;
  readonly choices: InputChoices;
};

export async function openBatch(
  { client, dataDir, out }: CommandContext,
  all: readonly JobRequest[],
  { each, target, resume, nowMs, choices }: BatchOptions,
): Promise<Batch> {
  const source =
    target?.folder === realpathSync(each) ? target : await BatchRecord.open(dataDir, each, nowMs);
  const { folder } = target ?? source;
  const tasks = new Map(all.map((request) => [request.name!, taskOf(request, folder)]));
  const noteMove = (former: string | undefined): void => {
    if (former !== undefined) out.noteUnlessJson(`continuing the batch of ${quotePath(former)}`);
  };
  if (resume && target) noteMove(await recogniseResults(target, new Set(tasks.keys())));
  const isResult = (path: string): boolean => {
    const placed = target?.placedAt(path);
    return placed?.task !== undefined && placed.task === tasks.get(placed.name!);
  };
  const isInput = ({ name }: JobRequest): boolean =>
    !resume || target === undefined || !isBesideItsInput(name!, tasks.get(name!)!, source, target);
  const candidates = all.filter(isInput);
  // A file that cannot be read matches no earlier result. Its job is submitted, and fails by itself.
  const found = (await keysOf(client, candidates, { folder, isResult }, choices)).map(
    (key, index) => key ?? hashOf([nowMs, index]),
  );
  const keys = new Map(candidates.map(({ name }, index) => [name!, found[index]!]));
  const own = { submitted: new Set(found), task: new Set(tasks.values()) };
  if (resume) noteMove(await recogniseInputs(source, target, own));
  // A record that was adopted just now may know of more results.
  const skipped = all.filter((request) => !isInput(request)).map(({ name }) => join(each, name!));
  if (skipped.length > 0) out.noteUnlessJson(`skipping earlier results: ${pathsText(skipped)}`);
  const isUnknown = resume && target?.hasResults === false && source.lastSubmissions.size === 0;
  if (isUnknown && readdirSync(folder).length > 0)
    out.noteUnlessJson(
      `warning: this node knows of no results in ${quotePath(folder)}, so every job runs`,
    );
  return new Batch({ requests: candidates.filter(isInput), keys, tasks, source, target });
}

/** True for a file of `--each` that a job for another of its files wrote, unless a run without `--resume` has made it an input. */
function isBesideItsInput(
  name: string,
  task: string,
  source: BatchRecord,
  target: BatchRecord,
): boolean {
  const placed = target.placedAt(join(source.folder, name));
  if (!placed?.name || placed.name === name) return false;
  const submission = source.lastSubmissions.get(name);
  if (submission !== undefined && (submission.task ?? task) === task) return false;
  if (placed.each === undefined) return source.lastSubmissions.has(placed.name);
  return placed.each === relative(target.folder, source.folder);
}
