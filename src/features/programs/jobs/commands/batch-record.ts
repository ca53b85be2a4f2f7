/**
 * What `coterie run` remembers about a folder, in `batches/` of the data directory: which jobs were submitted for its files, and which
 * results were put into it. Lines are appended before the step that they describe, so the record is right after any interruption.
 * Layout: docs/reference/formats/storage.md.
 */
import {
  appendFileSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
} from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import { CoterieError } from "../../../../core/errors.ts";
import { parseChecked, stringifyChecked } from "../../../../host/data-dir/checked-json.ts";
import { fileProblem, writeFileAtomic } from "../../../../host/files.ts";
import { hashOf } from "./job-keys.ts";

/** The hashes of files, by their paths in the folder. */
export type Hashes = Readonly<Record<string, string>>;

/** `name` is the input of `--each`, or null. Keys and tasks are from job-keys.ts. 0.5.0 wrote no optional fields, and ignores them. */
type Line =
  | { readonly version: 1; readonly folder: string }
  | {
      readonly submitted: string;
      readonly group: string;
      readonly name: string;
      readonly task?: string;
    }
  | {
      readonly placed: string;
      readonly hash: string;
      readonly name: string | null;
      readonly isGood: boolean;
      readonly task?: string;
      /** The folder of `--each`, relative to this one. */
      readonly each?: string;
      /** It is never removed: an equal file was already there, or a later run without `--resume` left it. */
      readonly isShared?: boolean;
    }
  | { readonly delivered: string; readonly files: Hashes; readonly task?: string }
  | { readonly removed: string };
type Delivered = Extract<Line, { delivered: string }>;
type Submitted = Extract<Line, { submitted: string }>;
export type Placed = Extract<Line, { placed: string }>;

const recordsFolder = "batches";
/** A record is removed after this time without use, if its folder is gone. */
const unusedMsMax = 30 * 86_400_000;

/** Many file systems take names that differ in this way for one file. */
export const folded = (path: string): string => path.normalize().toLowerCase();

export class BatchRecord {
  /** A real path. */
  readonly folder: string;
  /** By the names of the inputs. */
  readonly lastSubmissions = new Map<string, Submitted>();
  readonly #path: string;
  readonly #submitted = new Map<string, Submitted>();
  /** By path: the last two versions, since an interruption may have left either. */
  readonly #placed = new Map<string, Placed[]>();
  /** By folded path: the spelling under which a file was last placed. */
  readonly #spellings = new Map<string, string>();
  readonly #delivered = new Map<string, Delivered>();
  readonly #deliveredKeyByTask = new Map<string, string>();
  readonly #pathsByName = new Map<string | null, Set<string>>();
  readonly #added = new WeakSet<Line>();
  #lines = 0;

  /** The folder must exist. Rejects with `BAD_DATA_DIR` if its record cannot be read. */
  static async open(dataDir: string, folder: string, nowMs: number): Promise<BatchRecord> {
    const record = new BatchRecord(join(dataDir, recordsFolder), realpathSync(folder));
    removeUnused(join(dataDir, recordsFolder), nowMs);
    await record.#compact();
    return record;
  }

  private constructor(records: string, folder: string) {
    mkdirSync(records, { recursive: true, mode: 0o700 });
    this.folder = folder;
    this.#path = join(records, `${hashOf(folder)}.jsonl`);
    for (const line of readLines(this.#path)) this.#apply(line);
  }

  get hasResults(): boolean {
    return this.#placed.size > 0 || this.#delivered.size > 0;
  }

  get changedAtMs(): number {
    return changedAtMs(this.#path);
  }

  /** The records of all other folders, the most recently changed first. */
  *others(): Generator<BatchRecord> {
    const records = dirname(this.#path);
    const paths = readdirSync(records).map((name) => join(records, name));
    for (const path of paths.toSorted((a, b) => changedAtMs(b) - changedAtMs(a))) {
      const folder = folderOf(path);
      if (folder !== undefined && folder !== this.folder) yield new BatchRecord(records, folder);
    }
  }

  /** Copies what another record knows of jobs, and of the given files. An interruption copies nothing. */
  async copyFrom(other: BatchRecord, files: readonly Placed[]): Promise<void> {
    const own = readLines(this.#path).filter((line) => !("folder" in line));
    const lines = [
      this.#head,
      ...other.lastSubmissions.values(),
      ...files,
      ...other.#delivered.values(),
      ...own,
    ];
    await writeFileAtomic(this.#path, textOf(lines));
    for (const line of lines) this.#apply(line);
  }

  /** Moves the record of this folder's former path here. `present` are versions of files that were found in the folder. */
  async takeOver(former: BatchRecord, present: readonly Placed[] = []): Promise<void> {
    await this.copyFrom(former, [...former.#placed.values(), present].flat());
    rmSync(former.#path, { force: true });
  }

  /** The last version of each file. */
  allPlaced(): Placed[] {
    return Array.from(this.#placed.values(), (versions) => versions.at(-1)!);
  }

  /** The last version of the file with this absolute path. */
  placedAt(path: string): Placed | undefined {
    return this.#placed.get(relative(this.folder, path).replaceAll(sep, "/"))?.at(-1);
  }

  /** The files whose last version is a result for this input. */
  placedFor(name: string): Placed[] {
    return [...(this.#pathsByName.get(name) ?? [])]
      .flatMap((path) => this.#placed.get(path)?.at(-1) ?? [])
      .filter((version) => version.name === name);
  }

  /** The group and name under which a job with this key was last submitted. */
  submissionOf(key: string): Submitted | undefined {
    return this.#submitted.get(key);
  }

  /** Says which job put a file with this content at the path; undefined if none did. */
  originOf(path: string, hash: string): Placed | undefined {
    return this.#placed.get(path)?.findLast((version) => version.hash === hash);
  }

  /** As `originOf`, under the spelling that was placed last, which may be the same file. */
  originOfNamesake(path: string, hash: string): Placed | undefined {
    return this.originOf(this.#spellings.get(folded(path)) ?? path, hash);
  }

  /** True if the job's files are all still there, and no other job has replaced one. The user may have edited them. */
  isDelivered(key: string): boolean {
    const files = this.#delivered.get(key)?.files;
    if (files === undefined) return false;
    return Object.entries(files).every(
      ([path, hash]) =>
        this.#placed.get(path)?.at(-1)?.hash === hash && exists(join(this.folder, path)),
    );
  }

  add(lines: readonly Line[]): void {
    if (lines.length === 0) return;
    const all = this.#lines === 0 ? [this.#head, ...lines] : lines;
    // The first line feed ends a line that a full disk or a power failure has cut.
    appendFileSync(this.#path, `\n${textOf(all)}`, { mode: 0o600 });
    for (const line of all) this.#apply(line);
    for (const line of lines) this.#added.add(line);
  }

  /** True if this command has added the line, not an earlier one. */
  isNew(line: Line): boolean {
    return this.#added.has(line);
  }

  get #head(): Line {
    return { version: 1, folder: this.folder };
  }

  #apply(line: Line): void {
    this.#lines++;
    if ("submitted" in line) {
      this.#submitted.set(line.submitted, line);
      this.lastSubmissions.set(line.name, line);
    } else if ("delivered" in line) {
      if (line.task !== undefined) {
        // The earlier result no longer counts, even if this one includes all its files.
        this.#delivered.delete(this.#deliveredKeyByTask.get(line.task) ?? "");
        this.#deliveredKeyByTask.set(line.task, line.delivered);
      }
      this.#delivered.set(line.delivered, line);
    } else if ("removed" in line) {
      this.#placed.delete(line.removed);
    } else if ("placed" in line) {
      this.#pathsByName.getOrInsert(line.name, new Set()).add(line.placed);
      this.#spellings.set(folded(line.placed), line.placed);
      const other = this.#placed.get(line.placed)?.findLast(({ hash }) => hash !== line.hash);
      this.#placed.set(line.placed, other === undefined ? [line] : [other, line]);
    }
  }

  /** Drops the lines that later ones have outdated, once they are the majority. */
  async #compact(): Promise<void> {
    const submitted = this.lastSubmissions;
    const size = submitted.size + 3 * this.#placed.size + this.#delivered.size;
    if (this.#lines < 1_000 + 4 * size) return;
    const delivered = [...this.#delivered].filter(([key]) => this.isDelivered(key));
    const lines = [
      this.#head,
      ...submitted.values(),
      ...[...this.#placed.values()].flat(),
      ...delivered.map(([, line]) => line),
    ];
    await writeFileAtomic(this.#path, textOf(lines));
  }
}

/** A link counts, wherever it leads. */
function exists(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
}

function changedAtMs(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

function textOf(lines: readonly Line[]): string {
  return lines.map(stringifyChecked).join("\n");
}

/**
 * A damaged line is skipped, which makes a job run again. It may also have said that a file is not the batch's to remove, so that is
 * assumed of all files before it.
 */
function readLines(path: string): Line[] {
  const texts = readRecord(path).split("\n");
  const lines = texts.map((text) => parseChecked(text) as Line | undefined);
  const lastDamaged = lines.lastIndexOf(undefined);
  return lines.flatMap((line, index) =>
    line !== undefined && "placed" in line && index < lastDamaged
      ? { ...line, isShared: true }
      : (line ?? []),
  );
}

function readRecord(path: string): string {
  try {
    return existsSync(path) ? readFileSync(path, "utf8") : "";
  } catch (cause) {
    const message = `${path}, the record of earlier jobs, cannot be read (${fileProblem(cause)})`;
    const hint = "check the disk; then remove that record, which makes all its jobs run again";
    throw new CoterieError("BAD_DATA_DIR", message, { hint, cause });
  }
}

/** Undefined if the record is damaged, which must not stop the batches of other folders. */
function folderOf(path: string): string | undefined {
  try {
    const [head] = readLines(path);
    return head !== undefined && "folder" in head ? head.folder : undefined;
  } catch {
    return undefined;
  }
}

function removeUnused(records: string, nowMs: number): void {
  for (const name of readdirSync(records)) {
    const path = join(records, name);
    const { mtimeMs = nowMs } = statSync(path, { throwIfNoEntry: false }) ?? {};
    const folder = nowMs - mtimeMs > unusedMsMax ? folderOf(path) : undefined;
    if (folder !== undefined && !existsSync(folder)) rmSync(path, { force: true });
  }
}
