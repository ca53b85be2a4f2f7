/** The directory `sealed` of a keeper, with one subdirectory for each copy. Layout: docs/reference/formats/keepers.md. */
import { statfsSync } from "node:fs";
import { mkdir, readdir, readFile, rm, stat, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import { checkClaim } from "../../../../host/data-dir/claim.ts";
import {
  errnoOf,
  fileError,
  freeBytesOn,
  removeTemporaryFiles,
  writeFileAtomic,
} from "../../../../host/files.ts";
import { syncFolder } from "../../../../host/platform/files/flush.ts";
import { keeperLimits } from "../limits.ts";

/** The simulator has a twin in memory. Failures other than a missing or unreadable file reject. */
export type SealedFiles = {
  copies(): Promise<string[]>;
  /** Creates the copy's directory if necessary, and resolves with the sizes of its files. No write may be in progress. */
  open(copy: string): Promise<Map<string, number>>;
  exists(copy: string, name: string): Promise<boolean>;
  read(copy: string, name: string): Promise<Uint8Array | undefined>;
  /** Resolves when the file would survive a power cut. It never leaves a part of one. */
  write(copy: string, name: string, bytes: Uint8Array): Promise<void>;
  /** Without a name, it removes the whole copy. */
  remove(copy: string, name?: string): Promise<void>;
  /** What the disk can spare. */
  freeBytes(): Promise<number>;
  /** The same for `status`, which cannot wait. Undefined if the disk does not tell. */
  freeBytesNow(): number | undefined;
};

/** Other errors, such as a lack of descriptors or permissions, say nothing about the data, and must not start a repair. */
function ifLost(verb: string, path: string): (error: unknown) => undefined {
  return (error) => {
    if (["ENOENT", "EIO", "EBADMSG"].includes(errnoOf(error) ?? "")) return undefined;
    throw fileError(verb, path, error);
  };
}

export function sealedFiles(root: string): SealedFiles {
  const sizeOf = async (path: string): Promise<number | undefined> =>
    (await stat(path).catch(ifLost("read", path)))?.size;
  return {
    copies: async () => (await readdir(root).catch(ifLost("read", root))) ?? [],
    async open(copy) {
      const directory = join(root, copy);
      checkClaim(directory);
      if (await mkdir(directory, { recursive: true, mode: 0o700 }))
        await Promise.all([syncFolder(root), syncFolder(dirname(root))]);
      await removeTemporaryFiles(directory);
      const sizes = new Map<string, number>();
      for (const name of await readdir(directory))
        sizes.set(name, (await sizeOf(join(directory, name))) ?? 0);
      return sizes;
    },
    exists: async (copy, name) => (await sizeOf(join(root, copy, name))) !== undefined,
    read(copy, name) {
      const path = join(root, copy, name);
      return readFile(path).catch(ifLost("read", path));
    },
    write: (copy, name, bytes) => writeFileAtomic(join(root, copy, name), bytes),
    async remove(copy, name = "") {
      const path = join(root, copy, name);
      checkClaim(path);
      await rm(path, { recursive: true, force: true });
    },
    freeBytes: async () => freeBytesOn(await statfs(root)) - keeperLimits.headroomBytes,
    freeBytesNow() {
      try {
        return freeBytesOn(statfsSync(root)) - keeperLimits.headroomBytes;
      } catch {
        return undefined; // The next request of a holder fails with the reason.
      }
    },
  };
}
