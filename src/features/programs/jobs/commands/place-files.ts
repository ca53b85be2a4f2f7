/** Puts the files of results into the folder of `--out`, which may have others. */
import { lstat, mkdtempDisposable, readdir, readlink, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Client } from "../../../../client/client.ts";
import { CoterieError, quotePath } from "../../../../core/errors.ts";
import { refuseDataDir } from "../../../../host/data-dir/guard.ts";
import { errnoOf } from "../../../../host/files.ts";
import { syncFolder } from "../../../../host/platform/files/flush.ts";
import { rename } from "../../../../host/platform/files/rename.ts";
import { identify } from "../../../../host/process/process-tree.ts";
import type { JobView } from "../submitter/routes.ts";
import type { Batch } from "./batch.ts";
import type { BatchRecord, Hashes } from "./batch-record.ts";
import { hashOf, hashOfFile } from "./job-keys.ts";

export type OutFolder = {
  readonly path: string;
  readonly record: BatchRecord;
  readonly isResumed: boolean;
  /** Which good files a successful job replaces: `own` are the unedited results of earlier jobs for the same input. */
  readonly replaces: "none" | "own" | "all";
};

/** Paths are relative, with slashes. `moves` are files or whole folders. */
type Plan = {
  readonly files: Record<string, string>;
  readonly moves: string[];
  /** Why files cannot be placed. */
  readonly taken: string[];
  /** Files that were already there, with the same content. */
  readonly equal: Set<string>;
};

type PlacingBatch = Pick<Batch, "provenanceOf" | "hasResult">;

const namedProblemsMax = 5;
const temporaryName = /^\.coterie-run-(\d+)-\w+$/;

/** Removes the downloads of commands that were killed. */
export async function removeLeftovers(folder: string): Promise<void> {
  for (const name of await readdir(folder)) {
    const pid = temporaryName.exec(name)?.[1];
    if (pid !== undefined && identify(Number(pid)) === undefined)
      await rm(join(folder, name), { recursive: true, force: true });
  }
}

/**
 * Resolves with the hashes of the job's files. An equal file is no conflict, and a failed job's file gives way to any other. Rejects with
 * `BAD_FILE` if a name is taken or the disk has no symbolic links, after it has placed the other files.
 */
export async function placeFiles(
  client: Client,
  job: JobView,
  out: OutFolder,
  batch?: PlacingBatch,
): Promise<Hashes> {
  const provenance = batch?.provenanceOf(job);
  await using temporary = await mkdtempDisposable(join(out.path, `.coterie-run-${process.pid}-`));
  const found = join(temporary.path, "files");
  const query = { path: found, links: "skip" } as const;
  const progress = client.stream("POST /v1/files/{what}/get", {
    what: job.outcome!.files!.cid,
    query,
  });
  const plan: Plan = { files: Object.create(null), moves: [], taken: [], equal: new Set() };
  for await (const { result } of progress) {
    if (result === undefined) continue;
    for (const { path, reason } of result.unwritable ?? [])
      plan.taken.push(`cannot write ${quotePath(path)}: ${reason}`);
    break;
  }
  await planFolder("", { found, job, out, plan, batch });
  const isGood = job.state === "succeeded";
  const isShared = (path: string, hash: string): boolean => {
    const origin = out.record.originOf(path, hash);
    return plan.equal.has(path) && (origin?.isShared ?? origin?.task !== provenance?.task);
  };
  const lines = Object.entries(plan.files).map(([placed, hash]) => ({
    placed,
    hash,
    name: job.name,
    isGood,
    ...provenance,
    ...(isShared(placed, hash) && { isShared: true }),
  }));
  out.record.add(lines);
  for (const path of plan.moves) await rename(join(found, path), join(out.path, path));
  // The daemon may evict a delivered result, so the renames must survive a power failure.
  for (const folder of new Set(plan.moves.map((path) => dirname(path))))
    await syncFolder(join(out.path, folder));
  if (plan.taken.length === 0) return plan.files;
  const rest = plan.taken.length - namedProblemsMax;
  const more = rest > 0 ? `; and ${rest} more` : "";
  throw new CoterieError("BAD_FILE", plan.taken.slice(0, namedProblemsMax).join("; ") + more);
}

type Planning = {
  readonly found: string;
  readonly job: JobView;
  readonly out: OutFolder;
  readonly plan: Plan;
  readonly batch: PlacingBatch | undefined;
};

/** Folders of the same name become one. `isMoved` is true inside a folder that moves as a whole. */
async function planFolder(folder: string, planning: Planning, isMoved = false): Promise<void> {
  const { found, job, out, plan } = planning;
  for (const name of await readdir(join(found, folder))) {
    const path = folder + name;
    const hash = (await contentOf(join(found, path)))!;
    const present = isMoved ? undefined : await contentOf(join(out.path, path));
    if (present !== undefined) refuseDataDir("write", join(out.path, path));
    if (present === undefined && !isMoved) plan.moves.push(path);
    if (hash === "folder" && (present ?? hash) === "folder") {
      await planFolder(`${path}/`, planning, present === undefined);
    } else if (present === undefined) {
      plan.files[path] = hash;
    } else if (present === hash && (await isRivalsFile(path, present, planning))) {
      plan.taken.push(takenText(path, present, planning));
    } else if (present === hash) {
      // A failed job must not mark a good file as its own.
      if (job.state !== "succeeded") continue;
      plan.files[path] = hash;
      plan.equal.add(path);
      if (out.replaces === "all") plan.moves.push(path);
    } else if (hash !== "folder" && present !== "folder" && mayReplace(path, present, planning)) {
      plan.files[path] = hash;
      plan.moves.push(path);
    } else plan.taken.push(takenText(path, present, planning));
  }
}

/** Returns the other input of this batch whose result is at the path. */
function rivalOf(path: string, present: string, { job, out, batch }: Planning): string | undefined {
  const origin = out.record.originOfNamesake(path, present) ?? out.record.originOf(path, present);
  const isRival =
    origin?.isGood && origin.name !== job.name && batch?.hasResult(origin, out.isResumed);
  return isRival ? origin.name! : undefined;
}

/** True if the disk takes the name for that of another input's result. An equal content does not make the two one result. */
async function isRivalsFile(path: string, present: string, planning: Planning): Promise<boolean> {
  if (twinOf(path, present, planning) === undefined) return false;
  if (rivalOf(path, present, planning) === undefined) return false;
  return !(await readdir(dirname(join(planning.out.path, path)))).includes(basename(path));
}

/** Returns the other spelling under which a job has placed this content. */
function twinOf(path: string, present: string, { out }: Planning): string | undefined {
  const placed = out.record.originOfNamesake(path, present)?.placed;
  return placed === path ? undefined : placed;
}

function takenText(path: string, present: string, planning: Planning): string {
  const rival = rivalOf(path, present, planning);
  const file = quotePath(join(planning.out.path, path));
  if (rival === undefined) return `${file} already exists`;
  const twin =
    twinOf(path, present, planning) === undefined ? "" : ", since this disk ignores case";
  return `${file} already exists as the result for ${quotePath(rival)}${twin}; give each result its own name, as with {} instead of {.}`;
}

function mayReplace(path: string, present: string, planning: Planning): boolean {
  const { job, out } = planning;
  const origin = out.record.originOf(path, present);
  if (origin?.isGood === false) return true;
  if (job.state !== "succeeded" || rivalOf(path, present, planning) !== undefined) return false;
  return out.replaces === "all" || (out.replaces === "own" && origin?.name === job.name);
}

/** A hash of the content, or a word such as `folder`. Undefined if nothing is there. */
export async function contentOf(path: string): Promise<string | undefined> {
  try {
    const found = await lstat(path);
    if (found.isDirectory()) return "folder";
    if (found.isSymbolicLink()) return hashOf(await readlink(path));
    return found.isFile() ? await hashOfFile(path) : "special";
  } catch (error) {
    if (errnoOf(error) === "EACCES") return "unreadable";
    if (errnoOf(error) !== "ENOENT" && errnoOf(error) !== "ENOTDIR") throw error;
    return undefined;
  }
}
