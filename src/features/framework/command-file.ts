import { basename } from "node:path";
import type { TSchema } from "typebox";
import { CoterieError } from "../../core/errors.ts";
import type { Clock, Log } from "../../core/ports.ts";
import { Semaphore } from "../../core/semaphore.ts";
import { readJsonFile, writeJsonFile } from "./json-file.ts";
import { RetriedStart } from "./retried-start.ts";

type CommandFileOptions<Entry> = {
  readonly path: string;
  /** The property with the commands. */
  readonly list: string;
  /** Commands that the last release cannot read go in a property of their own, which it ignores. */
  readonly newer?: {
    readonly list: string;
    readonly has: (settings: Omit<Entry, "name">) => boolean;
  };
  readonly schema: TSchema;
  readonly clock: Clock;
  readonly log: Log;
  /** Called after each change, even one that failed halfway, and when a file that was invalid has loaded. */
  readonly onChange?: () => void;
};

type NamedSettings<Entry> = { readonly name: string; readonly settings: Omit<Entry, "name"> };

/**
 * Commands that the owner of this machine has given to the daemon, as in `hooks.json`: `{"version":1,"hooks":[{"name",...}]}`. An invalid
 * file does not keep the daemon from starting, but it cannot be changed, and is read again until it is valid.
 */
export class CommandFile<Entry extends { readonly name: string }> {
  readonly #options: CommandFileOptions<Entry>;
  #loading: RetriedStart | undefined;
  #isSaved = true;
  readonly #changes = new Semaphore(1);

  constructor(options: CommandFileOptions<Entry>) {
    this.#options = options;
  }

  /** Why the file cannot be used, if so. */
  get problem(): string | undefined {
    const error = this.#loading?.error;
    return error && `${basename(this.#options.path)} is invalid: ${error.message}`;
  }

  /** False after a failed write: the file lacks a change, which must not be taken for done when it is made again. */
  get isSaved(): boolean {
    return this.#isSaved;
  }

  /** Starts each command once, and then calls `onLoaded`. Never rejects. */
  load(start: (entry: Entry) => unknown, onLoaded?: () => void): Promise<void> {
    const { list, newer, onChange, path, schema } = this.#options;
    const started = new Set<string>();
    const attempt = async (): Promise<void> => {
      const content = (await readJsonFile(path, schema)) as Record<string, Entry[]> | undefined;
      const lists = newer ? [list, newer.list] : [list];
      for (const entry of lists.flatMap((each) => content?.[each] ?? [])) {
        if (!started.has(entry.name)) await start(entry);
        started.add(entry.name);
      }
      onLoaded?.();
      if (this.problem !== undefined) onChange?.();
    };
    this.#loading = new RetriedStart(this.#options, { failure: "commands do not run", attempt });
    return this.#loading.run();
  }

  /** Changes are made one after the other. Rejects with `BAD_DATA_DIR` if the file is invalid. */
  async change<T>(work: () => Promise<T>): Promise<T> {
    if (this.problem !== undefined) await this.#loading?.run();
    if (this.problem !== undefined)
      throw new CoterieError("BAD_DATA_DIR", this.problem, { hint: "repair or remove the file" });
    return this.#changes.run(work).finally(this.#options.onChange);
  }

  /** Loads nothing more, and resolves when no change is being made. */
  async stop(): Promise<void> {
    await this.#loading?.stop();
    await this.#changes.run(async () => undefined);
  }

  async write(commands: Iterable<NamedSettings<Entry>>, version = 1): Promise<void> {
    const { list, newer, path } = this.#options;
    const entries = Array.from(commands, ({ name, settings }) => ({ name, ...settings }));
    const lists = Object.groupBy(entries, (entry) => (newer?.has(entry) ? newer.list : list));
    this.#isSaved = false;
    await writeJsonFile(path, { version, [list]: [], ...lists });
    this.#isSaved = true;
  }
}
