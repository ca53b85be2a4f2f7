/**
 * The rules of `.gitignore` files (https://git-scm.com/docs/gitignore). Each file has its own matcher, so a path costs only as much as
 * the files above it, however many repositories the folder holds.
 */
import { hashOf } from "./content.ts";
import { patternsIn, RuleSet } from "./ignore-rules.ts";

/** Git reads bytes, so a comment may be in any encoding. */
export const withoutComments = (text: string): string => [...patternsIn(text)].join("\n");

/** One version of a `.gitignore`. It is parsed when it is first needed. */
export class Gitignore {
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
}
