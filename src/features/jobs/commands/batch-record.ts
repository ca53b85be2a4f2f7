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
import { join } from "node:path";
import { writeFileAtomic } from "../../../host/files.ts";
import { hashOf } from "./job-keys.ts";

/** The hashes of files, by their paths in the folder. */
export type Hashes = Readonly<Record<string, string>>;

/** `name` is the input of `--each`, or null. `key` is from job-keys.ts. */
type Line =
  | { readonly version: 1; readonly folder: string }
  | { readonly submitted: string; readonly group: string; readonly name: string }
  | {
      readonly placed: string;
      readonly hash: string;
      readonly name: string | null;
      readonly isGood: boolean;
    }
  | { readonly delivered: string; readonly files: Hashes };
type Submitted = Extract<Line, { submitted: string }>;
type Placed = Extract<Line, { placed: string }>;

const recordsFolder = "batches";
/** A record is removed after this time without use, if its folder is gone. */
const unusedMsMax = 30 * 86_400_000;

export class BatchRecord {
  readonly #path: string;
  readonly #folder: string;
  readonly #submitted = new Map<string, Submitted>();
  /** By path: the last two versions, since an interruption may have left either. */
  readonly #placed = new Map<string, Placed[]>();
  readonly #delivered = new Map<string, Hashes>();
  #lines = 0;

  /** The folder must exist. */
  static async open(dataDir: string, folder: string, nowMs: number): Promise<BatchRecord> {
    const record = new BatchRecord(join(dataDir, recordsFolder), realpathSync(folder));
    removeUnused(join(dataDir, recordsFolder), nowMs);
    await record.#compact();
    return record;
  }

  private constructor(records: string, folder: string) {
    mkdirSync(records, { recursive: true, mode: 0o700 });
    this.#folder = folder;
    this.#path = join(records, `${hashOf(folder)}.jsonl`);
    for (const line of readLines(this.#path)) this.#apply(line);
  }

  /** The group and name under which a job with this key was last submitted. */
  submissionOf(key: string): Submitted | undefined {
    return this.#submitted.get(key);
  }

  /** Says which job put a file with this content at the path; undefined if none did. */
  originOf(path: string, hash: string): Placed | undefined {
    return this.#placed.get(path)?.findLast((version) => version.hash === hash);
  }

  /** True if the job's files are all still there, and no other job has replaced one. The user may have edited them. */
  isDelivered(key: string): boolean {
    const files = this.#delivered.get(key);
    if (files === undefined) return false;
    return Object.entries(files).every(
      ([path, hash]) =>
        this.#placed.get(path)?.at(-1)?.hash === hash && exists(join(this.#folder, path)),
    );
  }

  add(lines: readonly Line[]): void {
    if (lines.length === 0) return;
    const all = this.#lines === 0 ? [this.#head, ...lines] : lines;
    // The first line feed ends a line that a full disk or a power failure has cut.
    appendFileSync(this.#path, `\n${textOf(all)}`, { mode: 0o600 });
    for (const line of all) this.#apply(line);
  }

  get #head(): Line {
    return { version: 1, folder: this.#folder };
  }

  #apply(line: Line): void {
    this.#lines++;
    if ("submitted" in line) this.#submitted.set(line.submitted, line);
    else if ("delivered" in line) this.#delivered.set(line.delivered, line.files);
    else if ("placed" in line) {
      const other = this.#placed.get(line.placed)?.findLast(({ hash }) => hash !== line.hash);
      this.#placed.set(line.placed, other === undefined ? [line] : [other, line]);
    }
  }

  /** Drops the lines that later ones have outdated, once they are the majority. */
  async #compact(): Promise<void> {
    const submitted = new Map([...this.#submitted.values()].map((line) => [line.name, line]));
    const size = submitted.size + 3 * this.#placed.size + this.#delivered.size;
    if (this.#lines < 1_000 + 4 * size) return;
    const delivered = [...this.#delivered].filter(([key]) => this.isDelivered(key));
    const lines = [
      this.#head,
      ...submitted.values(),
      ...[...this.#placed.values()].flat(),
      ...delivered.map(([key, files]) => ({ delivered: key, files })),
    ];
    await writeFileAtomic(this.#path, textOf(lines));
  }
}

/** A link counts, wherever it leads. */
function exists(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
}

function textOf(lines: readonly Line[]): string {
  return lines.map((line) => JSON.stringify(line)).join("\n");
}

/** A line that cannot be read is skipped, which at worst makes a job run again. */
function readLines(path: string): Line[] {
  const texts = existsSync(path) ? readFileSync(path, "utf8").split("\n") : [];
  return texts.flatMap((text) => {
    try {
      return text.startsWith("{") ? (JSON.parse(text) as Line) : [];
    } catch {
      return [];
    }
  });
}

function removeUnused(records: string, nowMs: number): void {
  for (const name of readdirSync(records)) {
    const path = join(records, name);
    const { mtimeMs = nowMs } = statSync(path, { throwIfNoEntry: false }) ?? {};
    const [head] = nowMs - mtimeMs > unusedMsMax ? readLines(path) : [];
    if (head !== undefined && "folder" in head && !existsSync(head.folder))
      rmSync(path, { force: true });
  }
}
