import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { pageBytes } from "./damage.ts";

/**
 * Makes `readSync` fail for one page of a file, until the result is disposed. SQLite reads past it, so the caller also zeroes the page:
 * SQLite reports a failed read as it does a zeroed page.
 */
export function badSector(path: string, at: number): Disposable {
  const { readSync } = fs;
  const { ino, birthtimeMs } = fs.statSync(path);
  const pageAt = at - (at % pageBytes);
  const failing = (...given: [number, Buffer, number, number, number | null]): number => {
    const [file, , , length, position] = given;
    const stats = fs.fstatSync(file);
    // Without a position, the whole file is being read.
    const isHit =
      (position ?? -1) < 0 || (position! < pageAt + pageBytes && position! + length > pageAt);
    if (stats.ino !== ino || stats.birthtimeMs !== birthtimeMs || !isHit) return readSync(...given);
    throw Object.assign(new Error("EIO: i/o error, read"), { code: "EIO", syscall: "read" });
  };
  const use = (read: unknown): void => {
    Object.assign(fs, { readSync: read });
    syncBuiltinESMExports();
  };
  use(failing);
  return { [Symbol.dispose]: () => use(readSync) };
}
