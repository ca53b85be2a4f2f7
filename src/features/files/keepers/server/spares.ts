/**
 * Stores the log's files twice. A commit or a segment has the only keys to far more data than it weighs, so one bad sector must not cost
 * them. Layout: docs/reference/formats/keepers.md.
 */
import type { SealedFiles } from "./sealed-files.ts";

type IsIntact = (bytes: Uint8Array) => boolean;

export const spareOf = (name: string): string => `${name}.spare`;
export const withoutSpareSuffix = (name: string): string => name.replace(/\.spare$/, "");

export class Spares {
  readonly #files: SealedFiles;
  readonly #copy: string;
  /** The files of which one twin may be missing or damaged. */
  readonly #doubted = new Map<string, IsIntact>();

  constructor(files: SealedFiles, copy: string) {
    this.#files = files;
    this.#copy = copy;
  }

  get needsRepair(): boolean {
    return this.#doubted.size > 0;
  }

  /** Makes the next `repair` look at this file. */
  doubt(name: string, isIntact: IsIntact): void {
    this.#doubted.set(name, isIntact);
  }

  /** Resolves with an intact twin, or else with whatever is left. */
  async read(name: string, isIntact: IsIntact): Promise<Uint8Array | undefined> {
    const { intact, bad } = await this.#inspect(name, isIntact);
    if (intact === undefined) return bad[0]!.bytes ?? bad[1]!.bytes;
    if (bad.length > 0) this.doubt(name, isIntact);
    return intact;
  }

  /** Rewrites each bad twin from the intact one. Resolves with the number of those that were there, but damaged. */
  async repair(isNeeded: (name: string) => boolean): Promise<number> {
    let damaged = 0;
    for (const [name, isIntact] of this.#doubted) {
      const { intact, bad = [] } = isNeeded(name) ? await this.#inspect(name, isIntact) : {};
      for (const twin of intact === undefined ? [] : bad) {
        await this.#files.write(this.#copy, twin.name, intact!);
        if (twin.bytes !== undefined) damaged++;
      }
      this.#doubted.delete(name);
    }
    return damaged;
  }

  async #inspect(name: string, isIntact: IsIntact) {
    const twins = await Promise.all(
      [name, spareOf(name)].map(async (each) => ({
        name: each,
        bytes: await this.#files.read(this.#copy, each),
      })),
    );
    const intact = twins.find(({ bytes }) => bytes !== undefined && isIntact(bytes))?.bytes;
    const bad = twins.filter(
      ({ bytes }) => !bytes || !intact || Buffer.compare(bytes, intact) !== 0,
    );
    return { intact, bad };
  }
}
