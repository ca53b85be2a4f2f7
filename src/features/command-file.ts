import { basename } from "node:path";
import type { TSchema } from "typebox";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import type { Log } from "../core/ports.ts";
import { Semaphore } from "../core/semaphore.ts";
import { readJsonFile, writeJsonFile } from "./json-file.ts";

type CommandFileOptions = {
  readonly path: string;
  /** The property with the commands. */
  readonly list: string;
  readonly schema: TSchema;
  readonly log: Log;
  /** Called after each change, even one that failed halfway. */
  readonly onChange?: () => void;
};

type NamedSettings<Entry> = { readonly name: string; readonly settings: Omit<Entry, "name"> };

/**
 * Commands that the owner of this machine has given to the daemon, as in `hooks.json`: `{"version":1,"hooks":[{"name",...}]}`. An invalid
 * file does not keep the daemon from starting, but it cannot be changed.
 */
export class CommandFile<Entry extends { readonly name: string }> {
  readonly #options: CommandFileOptions;
  #problem: string | undefined;
  #isSaved = true;
  readonly #changes = new Semaphore(1);

  constructor(options: CommandFileOptions) {
    this.#options = options;
  }

  /** Why the file cannot be used, if so. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** False after a failed write: the file lacks a change, which must not be taken for done when it is made again. */
  get isSaved(): boolean {
    return this.#isSaved;
  }

  /** Starts the commands. Never rejects. */
  async load(start: (entry: Entry) => unknown): Promise<void> {
    const { list, log, path, schema } = this.#options;
    try {
      const content = (await readJsonFile(path, schema)) as Record<string, Entry[]> | undefined;
      for (const entry of content?.[list] ?? []) await start(entry);
    } catch (error) {
      this.#problem = `${basename(path)} is invalid: ${toCoterieError(error).message}`;
      log.error("commands do not run", { reason: this.#problem });
    }
  }

  /** Changes are made one after the other. Rejects with `BAD_DATA_DIR` if the file is invalid. */
  async change<T>(work: () => Promise<T>): Promise<T> {
    if (this.#problem !== undefined) {
      const hint = "repair or remove the file, and restart the daemon";
      throw new CoterieError("BAD_DATA_DIR", this.#problem, { hint });
    }
    return this.#changes.run(work).finally(this.#options.onChange);
  }

  /** Resolves when no change is being made. */
  settled(): Promise<void> {
    return this.#changes.run(async () => undefined);
  }

  async write(commands: Iterable<NamedSettings<Entry>>, version = 1): Promise<void> {
    const { list, path } = this.#options;
    const entries = Array.from(commands, ({ name, settings }) => ({ name, ...settings }));
    this.#isSaved = false;
    await writeJsonFile(path, { version, [list]: entries });
    this.#isSaved = true;
  }
}
