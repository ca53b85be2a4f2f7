import { statSync } from "node:fs";
import { unlessFailing } from "../files.ts";
import { systemClock } from "../system.ts";

/** The coarsest step of file times. A second change within one step leaves the time as it is. */
const timeStepMs = 2_000;

/** Saves examining the entries of a folder while none is added, removed or renamed. */
export class FolderChanges {
  readonly #folder: string;
  readonly #trustMs: number;
  #stamp: string | undefined;
  #changedMs = 0;
  #trustedUntilMs = 0;

  /** Not every file system updates the times of folders, so they are trusted only for `trustMs`. */
  constructor(folder: string, trustMs: number) {
    this.#folder = folder;
    this.#trustMs = trustMs;
  }

  /** False if the entries are as they were at the previous call. */
  mayHaveChanged(): boolean {
    const stat = unlessFailing(() => statSync(this.#folder));
    const stamp = stat && `${stat.dev} ${stat.ino} ${stat.ctimeMs}`;
    const nowMs = systemClock.monotonicMs();
    if (stamp === undefined || stamp !== this.#stamp) this.#changedMs = nowMs;
    else if (nowMs < this.#trustedUntilMs) return false;
    this.#stamp = stamp;
    this.#trustedUntilMs = nowMs - this.#changedMs > timeStepMs ? nowMs + this.#trustMs : 0;
    return true;
  }
}
