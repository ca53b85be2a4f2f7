/** The ACL entries that deny access on macOS. Losing one that allows access opens nothing. */
import { lstatSync } from "node:fs";

export class Denials {
  readonly #byInode = new Map<number, string>();

  /** From the output of `ls -deil`. `deny delete`, which standard directories have, hides nothing. */
  constructor(listing: string) {
    for (const text of listing.split(/^(?= *\d+ )/m)) {
      const entries = text.match(/(?<=^ *\d+: ).* deny (?!delete$).*/gm)?.join("\n");
      if (entries) this.#byInode.set(Number.parseInt(text), entries.replaceAll(" inherited ", " "));
    }
  }

  get inodes(): number[] {
    return [...this.#byInode.keys()];
  }

  areKept(from: string, to: string): boolean {
    return this.#of(from) === undefined || this.#of(from) === this.#of(to);
  }

  inheritedIn(directory: string): string | undefined {
    return this.#of(directory)
      ?.match(/.*file_inherit/g)
      ?.join("\n");
  }

  #of(path: string): string | undefined {
    return this.#byInode.get(lstatSync(path, { throwIfNoEntry: false })?.ino ?? NaN);
  }
}
