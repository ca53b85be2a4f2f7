/**
 * The rules of `.gitignore` files (https://git-scm.com/docs/gitignore). Each file has its own matcher, so a path costs only as much as
 * the files above it, however many repositories the folder holds.
 */
import { withoutBlankets } from "./blankets.ts";
import { hashOf } from "./content.ts";
import type { GitPatterns } from "./git-layers.ts";
import { patternsIn, RuleSet } from "./ignore-rules.ts";

/**
 * Git reads bytes, and refuses no file. A byte that is not UTF-8 matches no name that can be sent. A line with zero bytes is UTF-16, as
 * PowerShell's `>>` appends it: it ignores what it spells, but is no exception, since a guess must never send a file.
 */
export function readableText(text: string): string {
  const lines = text.split("\n").map((line) => {
    const spelled = line.includes("\0") ? line.replaceAll(/^\ufffd{2}|\0/g, "") : line;
    return spelled !== line && spelled.startsWith("!") ? "" : spelled;
  });
  return lines.join("\n").replaceAll("\ufffd", "\x7f");
}

export const withoutComments = (text: string): string => [...patternsIn(text)].join("\n");

/** One version of a `.gitignore`. It is parsed when it is first needed. */
export class Gitignore implements GitPatterns {
  /** Without comments. */
  readonly text: string;
  readonly #foldsCase: boolean;
  #rules: RuleSet | undefined;
  #id: string | undefined;

  constructor(text: string, foldsCase = false) {
    this.text = withoutComments(text);
    this.#foldsCase = foldsCase;
  }

  get id(): string {
    return (this.#id ??= hashOf(this.text));
  }

  /** `path` is relative to the file's directory. */
  verdictOf(path: string, isDirectory: boolean): boolean | undefined {
    this.#rules ??= new RuleSet(this.text, { foldsCase: this.#foldsCase, matchesBytes: true });
    return this.#rules.verdictOf(path, isDirectory);
  }

  sparing(directory: string): Gitignore {
    const text = withoutBlankets(this.text, directory, this.#foldsCase);
    return text === this.text ? this : new Gitignore(text, this.#foldsCase);
  }
}
