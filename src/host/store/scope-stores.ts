/** The port `ScopeStores` on disk: `scopes/<id>/<generation>/store`. Each generation is laid out like a data directory. */
import { accessSync, constants, existsSync, mkdirSync, readdirSync, statfsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { ScopeStores } from "../../core/ports.ts";
import { dataDirPaths, type DataDirPaths } from "../data-dir/data-dir.ts";
import { errnoOf, fileError, freeBytesOn } from "../files.ts";
import { syncFolderNow } from "../platform/files/flush.ts";
import { rename } from "../platform/files/rename.ts";
import { storeFiles } from "./store-folder.ts";
import { dataFileInode, storeOrigin } from "./store-origin.ts";
import { openStore, type StoreOptions } from "./store.ts";
import { checkClaim } from "../data-dir/claim.ts";

/** A store is renamed first, so that an interrupted deletion leaves no part of one. */
const purgedFolder = "purged";

export function scopePaths(
  { scopes }: DataDirPaths,
  scope: string,
  generation: number,
): DataDirPaths {
  return dataDirPaths(join(scopes, scope, String(generation)));
}

/** The caller holds the lock of the data directory. */
export function finishPurges({ scopes }: DataDirPaths): Promise<void> {
  return rm(join(scopes, purgedFolder), { recursive: true, force: true });
}

const namesIn = (folder: string, pattern: RegExp): string[] =>
  existsSync(folder) ? readdirSync(folder).filter((name) => pattern.test(name)) : [];
const scopesIn = (paths: DataDirPaths): string[] => namesIn(paths.scopes, /^[0-9a-f]{64}$/);
const generationsOf = (paths: DataDirPaths, scope: string): number[] =>
  namesIn(join(paths.scopes, scope), /^[1-9]\d*$/).map(Number);

/** See `ScopeStores.unreadable`. A missing file is left to the checks for damage. */
export function unreadableScopes(paths: DataDirPaths): Map<string, Error> {
  const found = new Map<string, Error>();
  for (const scope of scopesIn(paths)) {
    try {
      for (const generation of generationsOf(paths, scope)) {
        const { store } = scopePaths(paths, scope, generation);
        readdirSync(store);
        for (const file of storeFiles(store)) accessSync(file, constants.R_OK);
      }
    } catch (error) {
      const { path = join(paths.scopes, scope) } = error as NodeJS.ErrnoException;
      if (errnoOf(error) !== "ENOENT") found.set(scope, fileError("read", path, error));
    }
  }
  return found;
}

export function scopeStores(paths: DataDirPaths, options: StoreOptions = {}): ScopeStores {
  return {
    list: (except) =>
      scopesIn(paths)
        .filter((scope) => except?.has(scope) !== true)
        .flatMap((scope) =>
          generationsOf(paths, scope).map((generation) => ({ scope, generation })),
        ),
    unreadable: () => unreadableScopes(paths),
    open(scope, generation) {
      const { root, store: folder } = scopePaths(paths, scope, generation);
      checkClaim(folder);
      const isNew = !existsSync(folder);
      const store = openStore(folder, options);
      try {
        if (isNew)
          for (const each of [root, dirname(root), paths.scopes, paths.root]) syncFolderNow(each);
        return { store, origin: JSON.stringify(storeOrigin(root)), inode: dataFileInode(root) };
      } catch (error) {
        void store.close();
        throw fileError("use", root, error);
      }
    },
    freeBytes: () => freeBytesOn(statfsSync(paths.root)),
    async remove(scope, generation) {
      const folder = join(paths.scopes, scope, String(generation ?? ""));
      const purged = join(paths.scopes, purgedFolder, crypto.randomUUID());
      try {
        checkClaim(folder);
        mkdirSync(dirname(purged), { recursive: true, mode: 0o700 });
        await rename(folder, purged);
        await rm(purged, { recursive: true, force: true });
      } catch (error) {
        throw fileError("remove", folder, error);
      }
    },
  };
}
