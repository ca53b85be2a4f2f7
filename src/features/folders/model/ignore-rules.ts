import ignore, { type Ignore } from "ignore";
import { ignoreFile, isReserved } from "./paths.ts";

/** What systems and editors leave behind. A folder's own rules can include them again with `!`. */
const defaults = [
  [".DS_Store", "._*", ".Spotlight-V100", ".fseventsd", ".Trashes", ".TemporaryItems"],
  ["Thumbs.db", "desktop.ini", "$RECYCLE.BIN", "System Volume Information"],
  ["lost+found", ".Trash-*", ".nfs[0-9a-f]*", ".fuse_hidden*", ".goutputstream-*"],
  [".*.sw[a-px]", "*~", ".#*", "\\#*#", "~$*", ".~lock.*#", "*___jb_tmp___", "*___jb_old___"],
].flat();

/** The library remembers every path that it was asked about. */
const questionsMax = 10_000;

/** Patterns in gitignore syntax. */
export class Patterns {
  readonly #text: string;
  #matcher: Ignore | undefined;
  #questions = 0;

  constructor(text: string) {
    this.#text = text.normalize().replaceAll(/\r\n?/g, "\n");
  }

  matches(path: string, isDirectory = false): boolean {
    if (this.#questions++ % questionsMax === 0) this.#matcher = undefined;
    this.#matcher ??= ignore({ ignorecase: false, allowRelativePaths: true }).add(this.#text);
    return this.#matcher.ignores(isDirectory ? `${path}/` : path);
  }
}

/** Which paths this node leaves alone. */
export class IgnoreRules {
  /** Of the ignore file. */
  readonly text: string;
  readonly #patterns: Patterns;
  readonly #only: readonly string[];

  /** Unless `only` is empty, everything outside its paths is ignored. */
  constructor(text: string, only: readonly string[] = []) {
    this.text = text;
    this.#patterns = new Patterns([...defaults, text].join("\n"));
    this.#only = only;
  }

  ignores(path: string, isDirectory: boolean): boolean {
    if (path === ignoreFile) return false;
    const isWanted = (wanted: string): boolean =>
      `${path}/`.startsWith(`${wanted}/`) || wanted.startsWith(`${path}/`);
    if (this.#only.length > 0 && !this.#only.some(isWanted)) return true;
    return isReserved(path) || this.#patterns.matches(path, isDirectory);
  }
}
