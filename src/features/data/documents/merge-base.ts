/** What a file and a document both had after their last exchange by `doc edit`. It is kept in the data directory, by the file's path. */
import { hash } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { mkdir, readdir, readFile, realpath, rm } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { inputFileError } from "../../../cli/input.ts";
import { followLinks } from "../../../cli/output-file.ts";
import type { PinnedNamespace } from "../pin-namespace.ts";
import { CoterieError } from "../../../core/errors.ts";
import { hunksBetween } from "../../../crdt/diff/text-diff.ts";
import { parseChecked, stringifyChecked } from "../../../host/data-dir/checked-json.ts";
import { errnoOf, fileProblem, writeFileAtomic } from "../../../host/files.ts";

/** The folder in the data directory. */
export const mergeBaseFolder = "edits";
/** Records that are kept of a document's files which are gone. A script that uses temporary files leaves one with each run. */
const vanishedMax = 3;

type BaseRecord = {
  readonly path: string;
  readonly namespace: string;
  readonly key: string;
  readonly base: string;
  /** The file's inode and birth time. Releases before 0.5.0 did not save it. */
  readonly identity?: string | undefined;
  /** The id of a private namespace. Releases before 0.7.0 did not save it. */
  readonly namespaceId?: string | undefined;
};

/** `isForeign` is true if the text may come from another namespace of the same name. */
type Loaded = { readonly text: string; readonly isForeign: boolean };

export type MergeBase = {
  /** Undefined unless the file with this text is known to come from the document, or only adds to what a vanished file had. */
  load(text: string): Promise<Loaded | undefined>;
  save(text: string): Promise<void>;
};

type Pair = {
  readonly namespace: string;
  readonly key: string;
  readonly file: string;
  readonly movedFrom?: string;
  readonly pinned: PinnedNamespace;
};

export function losesText(before: string, after: string): boolean {
  // A text that only gained something still has all its characters in order, which is quick to rule out.
  let kept = 0;
  for (let at = 0; at < after.length; at++) if (after[at] === before[kept]) kept++;
  if (kept < before.length) return true;
  return hunksBetween(before, after).some(({ from, to }) => to > from);
}

export async function openMergeBase(dataDir: string, pair: Pair): Promise<MergeBase> {
  const { namespace, key, file, movedFrom, pinned } = pair;
  const path = await canonicalPath(file);
  const folder = join(dataDir, mergeBaseFolder);
  const recordOf = (of: string): string => {
    const name = hash("sha256", JSON.stringify([of, namespace, key]));
    return join(folder, `${name.slice(0, 32)}.json`);
  };
  let moved: BaseRecord | undefined;
  return {
    async load(text) {
      const known = movedFrom === undefined ? await readRecord(recordOf(path)) : undefined;
      // An empty file that has taken the place of the known one asks for the text, as a new one does.
      if (known !== undefined)
        return text !== "" || isSameFile(known, path) ? loadedOf(known, pinned) : undefined;
      moved = await findMoved(folder, pair, text);
      return moved && loadedOf(moved, pinned);
    },
    async save(base) {
      const record: BaseRecord = {
        path,
        namespace,
        key,
        base,
        identity: identityOf(path),
        namespaceId: pinned.id,
      };
      await mkdir(folder, { recursive: true, mode: 0o700 });
      const isNew = !existsSync(recordOf(path));
      await writeFileAtomic(recordOf(path), `${stringifyChecked(record)}\n`);
      if (moved !== undefined && !existsSync(moved.path))
        await rm(recordOf(moved.path), { force: true });
      if (!isNew) return;
      const vanished = (await recordsOf(folder, pair)).filter((each) => !existsSync(each.path));
      for (const old of vanished.slice(vanishedMax)) await rm(recordOf(old.path), { force: true });
    },
  };
}

function loadedOf({ base, namespaceId }: BaseRecord, { id, removed }: PinnedNamespace): Loaded {
  const isKnown = id !== undefined && namespaceId !== undefined;
  return { text: base, isForeign: isKnown ? id !== namespaceId : removed.length > 0 };
}

/** Returns those of one document, the latest first. */
async function recordsOf(folder: string, { namespace, key }: Pair): Promise<BaseRecord[]> {
  const records: { record: BaseRecord; savedMs: number }[] = [];
  for (const name of existsSync(folder) ? await readdir(folder) : []) {
    const path = join(folder, name);
    // A damaged record stops only the exchanges of its own file.
    const record = name.endsWith(".json")
      ? await readRecord(path).catch(() => undefined)
      : undefined;
    if (record?.namespace !== namespace || record.key !== key) continue;
    records.push({ record, savedMs: statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0 });
  }
  return records.toSorted((a, b) => b.savedMs - a.savedMs).map(({ record }) => record);
}

/** The record of the file that this one was before. Without `movedFrom` that is a guess, on which no text is deleted. */
async function findMoved(
  folder: string,
  pair: Pair,
  text: string,
): Promise<BaseRecord | undefined> {
  const { file, movedFrom } = pair;
  const records = await recordsOf(folder, pair);
  if (movedFrom !== undefined) {
    // Its folder may be gone too.
    const former = await canonicalPath(movedFrom).catch(() => resolve(movedFrom));
    const named = records.find(({ path }) => path === former);
    if (named !== undefined) return named;
    throw new CoterieError("NOT_FOUND", `${movedFrom} was never exchanged with this document`, {
      hint: `these files were: ${records.map(({ path }) => path).join(", ") || "none"}`,
    });
  }
  const vanished = records.filter(({ path }) => !existsSync(path));
  const renamed = vanished.find((record) => isSameFile(record, file) && text !== "");
  const [only, another] = vanished;
  return renamed ?? (only && !another && !losesText(only.base, text) ? only : undefined);
}

/** A rename keeps it. Undefined where the file system has no birth times, since inodes alone are reused. */
function identityOf(path: string): string | undefined {
  const stat = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stat?.birthtimeNs ? `${stat.ino} ${stat.birthtimeNs}` : undefined;
}

function isSameFile({ identity }: BaseRecord, path: string): boolean {
  return identity !== undefined && identity === identityOf(path);
}

/** Throws `BAD_DATA_DIR` if it is damaged: a merge from a wrong base would undo edits. */
async function readRecord(path: string): Promise<BaseRecord | undefined> {
  const damaged = (reason: string): CoterieError =>
    new CoterieError("BAD_DATA_DIR", `${path}, the record of the last exchange, ${reason}`, {
      hint: "check the disk; then remove that record, and run the command again",
    });
  const text = await readFile(path, "utf8").catch((error: unknown) => {
    if (errnoOf(error) === "ENOENT") return undefined;
    throw damaged(`cannot be read (${fileProblem(error)})`);
  });
  if (text === undefined) return undefined;
  const record = parseChecked(text);
  if (record === undefined) throw damaged("is damaged");
  return record as BaseRecord;
}

/** Of a file that need not exist yet, in a folder that does. */
async function canonicalPath(file: string): Promise<string> {
  const path = await followLinks(resolve(file)).catch((error: unknown) => {
    throw inputFileError(file, "read", error);
  });
  const parent = await realpath(dirname(path)).catch((error: unknown) => {
    throw inputFileError(file, "write", error);
  });
  return join(parent, basename(path));
}
