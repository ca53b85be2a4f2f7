/**
 * Creates, edits, renames and removes files in the directories of a synchronized folder, and knows what they must have in the end. Each
 * line is a token that is written once. Since daemons change the files too, it uses only calls that tell exactly what they replace.
 */
import { hash } from "node:crypto";
import fs from "node:fs";
import { dirname, join } from "node:path";
import { errnoOf, ifPresent } from "../../../src/host/files.ts";
import { quoted } from "../evidence/evidence.ts";
import { type Finding, findingOf, subjectOf } from "./check-history.ts";

const lines = 9;
const lineBytes = 8;
/** With few files, changes collide. */
const fileCount = { min: 6, max: 16 };
/** The daemon has removed the file, the disk is full, or on Windows the file is open. */
const refusals = ["ENOENT", "ENOSPC", "EBUSY", "EPERM"];

const tokensOf = (text: string): string[] => text.match(/t\d{6}/g) ?? [];

/** Each member that had the losing version may make this copy of it, even after a user has edited or removed the first. */
export const isUneditedCopy = (path: string, text: string): boolean =>
  path.includes(`.conflict-${hash("sha256", text).slice(0, 8)}`);

/** Where and when something was done. */
type Origin = { readonly path: string; readonly when: string };

export class FolderUser {
  readonly prefix: string;
  /** Tokens that nobody has overwritten or removed. */
  readonly #wanted = new Map<string, Origin>();
  /** Path and content of what was replaced or removed. */
  readonly #dead = new Map<string, Origin>();
  readonly #random: () => number;
  #count = 0;

  /** `prefix` is empty, or a directory with a slash. */
  constructor(random: () => number, prefix = "") {
    this.#random = random;
    this.prefix = prefix;
  }

  get paths(): number {
    return new Set(Array.from(this.#wanted.values(), ({ path }) => path)).size;
  }

  /** Returns false if nothing was changed. It uses `ROOT.new` and `ROOT.trash` beside the folder. */
  act(root: string): boolean {
    const paths = filesIn(root, this.prefix);
    const isFew = paths.length < fileCount.min;
    const roll = isFew ? 0 : paths.length > fileCount.max ? 9 : this.#below(10);
    const path = paths[this.#below(paths.length)]!;
    try {
      if (roll < 2) this.#create(root);
      else if (roll < 7) this.#edit(root, path);
      else this.#move(root, path, roll === 7 ? this.#newPath(root) : undefined);
      return true;
    } catch (error) {
      if (!refusals.includes(errnoOf(error) ?? "")) throw error;
      return false;
    }
  }

  check(files: ReadonlyMap<string, string>): Finding[] {
    const present = new Set(files.values().flatMap(tokensOf));
    const lost = [...this.#wanted]
      .filter(([token]) => !present.has(token))
      .map(([token, { path, when }]) => {
        const expected = `the line ${quoted(token)}`;
        const finding = findingOf("lost", subjectOf("file", path), expected, "it in no file");
        return { ...finding, note: `written ${when}` };
      });
    const others = [...files].flatMap(([path, text]) => {
      const found = (kind: Finding["kind"], expected: string): Finding =>
        findingOf(kind, subjectOf("file", path), expected, quoted(text));
      if (text.length !== lines * lineBytes || tokensOf(text).length !== lines) {
        return found("wrong", `${lines} lines that were written`);
      }
      const { when } = this.#dead.get(`${path} ${text}`) ?? {};
      return when === undefined || isUneditedCopy(path, text)
        ? []
        : { ...found("resurrected", "a later version or none"), note: `edited or removed ${when}` };
    });
    return [...lost, ...others];
  }

  #create(root: string): void {
    const tokens = Array.from({ length: lines }, () => this.#newToken());
    const path = this.#newPath(root);
    // A power failure would empty an unflushed file, through no fault of the daemon.
    fs.writeFileSync(`${root}.new`, `${tokens.join("\n")}\n`, { flush: true });
    fs.renameSync(`${root}.new`, join(root, path));
    for (const token of tokens) this.#wanted.set(token, originOf(root, path));
  }

  #edit(root: string, path: string): void {
    const file = fs.openSync(join(root, path), "r+");
    try {
      const [text, token, line] = [
        fs.readFileSync(file, "utf8"),
        this.#newToken(),
        this.#below(lines),
      ];
      fs.writeSync(file, token, lineBytes * line);
      this.#wanted.set(token, originOf(root, path)).delete(tokensOf(text)[line]!);
      this.#dead.set(`${path} ${text}`, originOf(root, path));
    } finally {
      fs.closeSync(file);
    }
  }

  /** Without `to`, out of the folder. */
  #move(root: string, path: string, to: string | undefined): void {
    const target = to === undefined ? `${root}.trash` : join(root, to);
    fs.renameSync(join(root, path), target);
    const text = fs.readFileSync(target, "utf8");
    this.#dead.set(`${path} ${text}`, originOf(root, path));
    if (to === undefined) for (const token of tokensOf(text)) this.#wanted.delete(token);
  }

  #newToken(): string {
    return `t${String(this.#count++).padStart(6, "0")}`;
  }

  /** Concurrent edits merge in `.md` files, and conflict in the others. */
  #newPath(root: string): string {
    const [directory, extension] = [
      ["", "d/", "d/e/"][this.#below(3)],
      [".md", ".bin"][this.#below(2)],
    ];
    const path = `${this.prefix}${directory}${this.#newToken().slice(1)}${extension}`;
    fs.mkdirSync(dirname(join(root, path)), { recursive: true });
    return path;
  }

  #below(max: number): number {
    return Math.floor(this.#random() * max);
  }
}

function originOf(root: string, path: string): Origin {
  return { path, when: `at ${new Date().toISOString()} in ${root}` };
}

/** By path. */
export function readFiles(root: string, prefix = ""): Map<string, string> {
  const read = (path: string): string =>
    ifPresent(() => fs.readFileSync(join(root, path), "utf8"), "");
  return new Map(filesIn(root, prefix).map((path) => [path, read(path)]));
}

/** Sorted, relative to the root, and without the folder's own directory. */
function filesIn(root: string, prefix: string): string[] {
  const entries = ifPresent(() => fs.readdirSync(join(root, prefix), { withFileTypes: true }), []);
  return entries
    .filter(({ name }) => name !== ".coterie")
    .flatMap((entry) =>
      entry.isDirectory() ? filesIn(root, `${prefix}${entry.name}/`) : `${prefix}${entry.name}`,
    )
    .toSorted();
}
