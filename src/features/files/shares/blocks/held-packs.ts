import { readdirSync } from "node:fs";
import { basename, join } from "node:path";
import type { CoterieError } from "../../../../core/errors.ts";
import { checkClaim, claimOn } from "../../../../host/data-dir/claim.ts";
import { FolderChanges } from "../../../../host/disk/folder-changes.ts";
import { checkHeld, type HeldFile, lostError } from "../../../../host/disk/held-file.ts";

/** A terabyte has thousands of packs, so an unchanged folder is rarely listed. */
const listingMs = 60_000;

/** Knows which packs must be in the folder. A complete pack gets no more blocks, so only the active one has to be the same file. */
export class HeldPacks {
  active: HeldFile | undefined;
  readonly #folder: string;
  readonly #changes: FolderChanges;
  readonly #names = new Set<string>();
  #loss: CoterieError | undefined;

  constructor(folder: string) {
    this.#folder = folder;
    this.#changes = new FolderChanges(folder, listingMs);
    claimOn(folder)?.fileChecks.add(this.checkAll);
  }

  add(path: string): void {
    this.#names.add(basename(path));
  }

  delete(path: string): void {
    this.#names.delete(basename(path));
  }

  /** Throws `STORE_LOST` unless the folder and the active pack are still ours. */
  checkActive(): void {
    checkClaim(this.#folder);
    if (this.active !== undefined) checkHeld(this.active);
  }

  /** Throws `STORE_LOST` if any pack is gone. */
  readonly checkAll = (): void => {
    this.checkActive();
    if (this.#changes.mayHaveChanged()) {
      const present = new Set(readdirSync(this.#folder));
      const missing = [...this.#names].find((name) => !present.has(name));
      if (missing !== undefined) this.#loss = lostError(join(this.#folder, missing));
    }
    if (this.#loss !== undefined) throw this.#loss;
  };

  close(): void {
    claimOn(this.#folder)?.fileChecks.delete(this.checkAll);
  }
}
