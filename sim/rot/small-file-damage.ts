/** Damages a file that is read whole, and keeps its inode, size and modification time. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import type { Prng } from "../engine/prng.ts";
import { type Damage, spoil } from "./damage.ts";

/** A failed read lasts until the result is disposed, or the file is written again. */
export function damageFile(path: string, damage: Damage, at: number, prng: Prng): Disposable {
  if (damage === "failed read") return failReads(path);
  rewriteUnnoticed(path, (bytes) => spoil(viewOf(bytes), at, damage, prng));
  return { [Symbol.dispose]: () => undefined };
}

/** The time is kept to the microsecond, which is all that Node can set. */
export function rewriteUnnoticed(path: string, change: (bytes: Buffer) => unknown): void {
  const before = fs.statSync(path, { bigint: true });
  const bytes = fs.readFileSync(path);
  change(bytes);
  fs.writeFileSync(path, bytes, { flag: "r+" });
  const seconds = Number(before.mtimeNs / 1_000n) / 1e6 + 5e-7;
  fs.utimesSync(path, seconds, seconds);
}

function failReads(path: string): Disposable {
  const { readFileSync, promises } = fs;
  const { open, readFile } = promises;
  const stampOf = ({ ino, mtimeMs }: fs.Stats): string => `${ino} ${mtimeMs}`;
  const stamp = stampOf(fs.statSync(path));
  const check = (file: unknown): void => {
    if (typeof file !== "number" && file !== path) return;
    const stats = typeof file === "number" ? fs.fstatSync(file) : fs.statSync(path);
    if (stampOf(stats) !== stamp) return;
    throw Object.assign(new Error("EIO: i/o error, read"), { code: "EIO", syscall: "read" });
  };
  const failing =
    <Given extends unknown[], Read>(read: (...given: Given) => Read, file?: number) =>
    (...given: Given): Read => {
      check(file ?? given[0]);
      return read(...given);
    };
  const rejecting =
    <Given extends unknown[]>(read: (...given: Given) => Promise<unknown>, file?: number) =>
    async (...given: Given): Promise<unknown> =>
      failing(read, file)(...given);
  const openFailing = async (...given: Parameters<typeof open>): Promise<unknown> => {
    const handle = await open(...given);
    return Object.assign(handle, {
      read: rejecting(handle.read.bind(handle), handle.fd),
      readFile: rejecting(handle.readFile.bind(handle), handle.fd),
    });
  };
  const use = (sync: object, async: object): void => {
    Object.assign(fs, sync);
    Object.assign(promises, async);
    syncBuiltinESMExports();
  };
  use(
    { readFileSync: failing(readFileSync) },
    { open: openFailing, readFile: rejecting(readFile) },
  );
  return { [Symbol.dispose]: () => use({ readFileSync }, { open, readFile }) };
}

/** A `Buffer` refuses to fill a page that ends after it. */
function viewOf({ buffer, byteOffset, length }: Buffer): Uint8Array {
  return new Uint8Array(buffer, byteOffset, length);
}
