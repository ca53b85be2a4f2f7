/** Keeps a running folder informed of the rules of git that its watcher does not see. */
import { unwatchFile, watchFile } from "node:fs";
import type { Excludes } from "./excludes.ts";

/** Sending never waits for this, since each batch reads the rules. It only bounds how late a quiet folder shows a change. */
const pollMs = 2_000;

type Read = (directories: string[]) => Promise<Excludes[]>;

const withPatterns = (files: Excludes): Excludes =>
  typeof files === "string" ? files : files.filter(({ text }) => text !== "");

export class OuterRules {
  readonly #read: Read;
  readonly #onChange: () => void;
  readonly #watched = new Set<string>();
  #isDistrusted = true;

  constructor(read: Read, onChange: () => void) {
    this.#read = read;
    this.#onChange = onChange;
  }

  /** Makes the next `read` include the `known` directories. */
  distrust(): void {
    this.#isDistrusted = true;
  }

  async read(directories: string[], known: Iterable<string>): Promise<Map<string, Excludes>> {
    const all = [...new Set([...directories, ...(this.#isDistrusted ? known : [])])];
    this.#isDistrusted = false;
    const found = await this.#read(all);
    for (const { file } of found.flatMap((files) => (typeof files === "string" ? [] : files))) {
      if (this.#watched.has(file)) continue;
      this.#watched.add(file);
      // All folders share one watcher of the global excludes.
      watchFile(file, { interval: pollMs, persistent: false }, this.#onChange).setMaxListeners(0);
    }
    return new Map(all.map((directory, at) => [directory, withPatterns(found[at]!)]));
  }

  close(): void {
    for (const file of this.#watched) unwatchFile(file, this.#onChange);
  }
}
