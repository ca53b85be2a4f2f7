import type { CID } from "multiformats/cid";
import { fileLimits } from "../limits.ts";
import { cidMapKey } from "../../transfer/missing-blocks.ts";

/** Where files with a CID were seen on this machine, so that a download need not fetch one that was only renamed or copied. */
export class SameFiles {
  readonly #paths = new Map<string, string>();

  add(cid: CID, path: string): void {
    const key = cidMapKey(cid);
    if (this.#paths.size < fileLimits.sameFilesMax && !this.#paths.has(key))
      this.#paths.set(key, path);
  }

  find(cid: CID): string | undefined {
    return this.#paths.size === 0 ? undefined : this.#paths.get(cidMapKey(cid));
  }
}
