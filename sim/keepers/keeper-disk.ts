/** A keeper's directory in memory. A write is on disk only shortly before it returns, and a power cut can undo deletions. */
import type { SealedFiles } from "../../src/features/files/keepers/server/sealed-files.ts";
import type { Prng } from "../engine/prng.ts";
import type { ProcessClock } from "../engine/virtual-clock.ts";

/** The files by `copy/name`. Their bytes are never changed in place. */
export type Files = Map<string, Uint8Array>;

export class KeeperDisk {
  files: Files = new Map();
  /** A promise holds up the requests that ask for it. */
  freeBytes: number | Promise<number> = Infinity;
  /** Called before and after each change, and may end the process. */
  onStep: () => void = () => undefined;
  onWrite: (bytes: Uint8Array) => void = () => undefined;
  onChange: () => void = () => undefined;
  readonly #prng: Prng;
  readonly #slowestMs: number;
  /** Deleted since the directory was last flushed. */
  #deleted: Files = new Map();

  constructor(prng: Prng) {
    this.#prng = prng;
    this.#slowestMs = prng.pick([2, 20, 400]);
  }

  get bytes(): number {
    return this.files.values().reduce((sum, { length }) => sum + length, 0);
  }

  powerCut(): void {
    for (const [path, bytes] of this.#deleted)
      if (this.#prng.chance(0.5)) this.files.set(path, bytes);
    this.#deleted = new Map();
  }

  /** As one process sees it. A dead one gets no answers. */
  of(clock: ProcessClock): SealedFiles {
    const wait = (): Promise<void> => clock.sleep(this.#prng.between(0.1, 2));
    const change = async (work: () => void, slowestMs: number): Promise<void> => {
      this.onStep();
      await clock.sleep(this.#prng.between(0.1, slowestMs));
      work();
      this.onChange();
      this.onStep();
      await wait();
    };
    const pathsIn = (copy: string): string[] =>
      [...this.files.keys()].filter((path) => path.startsWith(`${copy}/`));
    return {
      copies: () =>
        wait().then(() => [...new Set(this.files.keys().map((path) => path.split("/")[0]!))]),
      open: (copy) =>
        wait().then(
          () =>
            new Map(
              pathsIn(copy).map((path) => [path.split("/")[1]!, this.files.get(path)!.length]),
            ),
        ),
      exists: (copy, name) => wait().then(() => this.files.has(`${copy}/${name}`)),
      read: (copy, name) => wait().then(() => this.files.get(`${copy}/${name}`)),
      write: (copy, name, bytes) =>
        change(() => {
          this.onWrite(bytes);
          this.files.set(`${copy}/${name}`, Uint8Array.from(bytes));
          this.#deleted.clear();
        }, this.#slowestMs),
      remove: (copy, name) =>
        change(() => {
          for (const path of name === undefined ? pathsIn(copy) : [`${copy}/${name}`]) {
            if (this.files.has(path)) this.#deleted.set(path, this.files.get(path)!);
            this.files.delete(path);
          }
        }, 2),
      freeBytes: async () => this.freeBytes,
      freeBytesNow: () => (typeof this.freeBytes === "number" ? this.freeBytes : undefined),
    };
  }
}
