import { decodeUtf8, encodeUtf8 } from "../../../core/codec.ts";
import { toCoterieError } from "../../../core/errors.ts";
import { freeingSpace } from "../../../core/headroom.ts";
import type { Clock, Log, Store } from "../../../core/ports.ts";
import { metaKey } from "../../../state/storage/tables.ts";

/** Changes wait this long for others, since each commit flushes the disk. */
const groupMs = 5;
/** For changes that nobody waits for. */
const lazyMs = 1_000;

type RowWriterDeps = { readonly clock: Clock; readonly log: Log; readonly store: Store };

/** Writes rows of the store in groups. */
export class RowWriter {
  readonly #deps: RowWriterDeps;
  readonly #changes = new Map<string, string | undefined>();
  #cancelLazy: (() => void) | undefined;
  #saving: Promise<void> | undefined;

  constructor(deps: RowWriterDeps) {
    this.#deps = deps;
  }

  /** Without text, it removes the row. `read` does not see changes that are not saved. */
  change(name: string, text: string | undefined): void {
    this.#changes.set(name, text);
    this.#saveSoon();
  }

  read(from: string, to: string): string[] {
    const range = { from: metaKey(from), to: metaKey(to) };
    return Array.from(this.#deps.store.range(range), ({ value }) => decodeUtf8(value));
  }

  /** Resolves when all changes before the call are on the disk. Rejects with the store's errors. */
  saved(): Promise<void> {
    const { clock, store } = this.#deps;
    this.#saving ??= clock.sleep(groupMs).then(() => {
      this.#saving = undefined;
      this.#commit();
      return store.flushed(true);
    });
    return this.#saving;
  }

  /** Saves at once what is left. Timers may not fire any more when the daemon stops. */
  async stop(): Promise<void> {
    this.#commit();
    await this.#deps.store.flushed(true);
  }

  #saveSoon(): void {
    const { clock, log } = this.#deps;
    this.#cancelLazy ??= clock.after(lazyMs, () => {
      this.#cancelLazy = undefined;
      this.saved().catch((error: unknown) => {
        const { code, message: reason } = toCoterieError(error);
        log.warn("could not save the jobs, will try again", { code, reason });
        this.#saveSoon();
      });
    });
  }

  /** If it fails, the changes stay, and so does the timer that saves them later. */
  #commit(): void {
    const { store } = this.#deps;
    const isNew = ([name, text]: [string, string | undefined]): boolean =>
      text !== undefined && store.get(metaKey(name)) === undefined;
    // On a full disk, jobs can end and be removed, but none can begin.
    const usesHeadroom = store.spaceProblem?.() !== undefined && ![...this.#changes].some(isNew);
    store.transaction(
      (tx) => {
        for (const [name, text] of this.#changes) {
          if (text === undefined) tx.remove(metaKey(name));
          else tx.put(metaKey(name), encodeUtf8(text));
        }
      },
      usesHeadroom ? freeingSpace : undefined,
    );
    this.#changes.clear();
    this.#cancelLazy?.();
    this.#cancelLazy = undefined;
  }
}

/** Values of this node as JSON, in the store. */
export class JsonRows<T> {
  readonly #writer: RowWriter;
  readonly #prefix: string;

  constructor(writer: RowWriter, prefix: string) {
    this.#writer = writer;
    this.#prefix = prefix;
  }

  all(): T[] {
    const texts = this.#writer.read(`${this.#prefix}/`, `${this.#prefix}0`); // 0 follows /
    return texts.map((text) => JSON.parse(text) as T);
  }

  /** @internal Reads the store, and so misses changes that are not saved. */
  get(id: string): T | undefined {
    const name = `${this.#prefix}/${id}`;
    const [text] = this.#writer.read(name, `${name}\0`);
    return text === undefined ? undefined : (JSON.parse(text) as T);
  }

  put(id: string, value: T): void {
    this.#writer.change(`${this.#prefix}/${id}`, JSON.stringify(value));
  }

  remove(id: string): void {
    this.#writer.change(`${this.#prefix}/${id}`, undefined);
  }
}
