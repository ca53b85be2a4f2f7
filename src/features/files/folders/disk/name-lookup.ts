/** Finds a name in a large directory without listing it, by trying each of its spellings. */
import { unlessFailing } from "../../../../host/files.ts";
import { childOf } from "../model/paths.ts";
import { spellingsOf } from "../model/spellings.ts";
import type { FileSystem } from "./file-system.ts";

/** Some disks drop final dots and spaces, and U+FFFD stands for any bytes that are not UTF-8. */
const needsListing = /[. ]$|\ufffd/;

export class NameLookup {
  readonly #fs: FileSystem;
  #triesLeft: number;

  /** After `triesMax` spellings, a listing is cheaper. */
  constructor(fs: FileSystem, triesMax: number) {
    this.#fs = fs;
    this.#triesLeft = triesMax;
  }

  /** Returns the spellings of the name that a listing would have, or undefined if only a listing can tell. */
  find(directory: string, name: string): string[] | undefined {
    const spellings = needsListing.test(name) ? undefined : spellingsOf(name, this.#triesLeft);
    if (spellings === undefined) return undefined;
    this.#triesLeft -= spellings.length;
    return unlessFailing(() => this.#try(directory, spellings));
  }

  #try(directory: string, spellings: readonly string[]): string[] | undefined {
    const exists = (name: string): boolean => this.#fs.stat(childOf(directory, name)) !== undefined;
    const found = spellings.filter(exists);
    if (found.length === 0) return [];
    const aliases = [...found, ...inOtherCase(found[0]!).filter(exists)];
    if (aliases.length === 1) return found;
    // The answers differ if these are several files, or if the system only repeats what it is asked.
    const [real, ...others] = new Set(
      aliases.map((alias) => this.#fs.realName(childOf(directory, alias))),
    );
    return real !== undefined && others.length === 0 && found.includes(real) ? [real] : undefined;
  }
}

/** Returns names that differ in the case of one letter. Disks that fold case agree only on ASCII. */
function inOtherCase(name: string): string[] {
  const letters = new Set<string>(/[a-z]/i.exec(name) ?? name);
  return [...letters]
    .flatMap((letter) => [
      name.replace(letter, letter.toUpperCase()),
      name.replace(letter, letter.toLowerCase()),
    ])
    .filter((other) => other !== name);
}
