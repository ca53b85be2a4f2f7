import fs from "node:fs";
import { unlessUnsupported } from "./disk-refusals.ts";

const chunkBytes = 2 ** 20;

/** As `fs.copyFileSync`, which fails on a mount that refuses to give the copy the mode of the original. */
export function copyFileNow(from: string, to: string): void {
  try {
    return fs.copyFileSync(from, to);
  } catch (error) {
    unlessUnsupported(error);
  }
  using files = new DisposableStack();
  const source = files.adopt(fs.openSync(from, "r"), fs.closeSync);
  const copy = files.adopt(fs.openSync(to, "w", fs.fstatSync(source).mode & 0o777), fs.closeSync);
  const chunk = Buffer.allocUnsafe(chunkBytes);
  for (let count = fs.readSync(source, chunk); count > 0; count = fs.readSync(source, chunk))
    fs.writeFileSync(copy, chunk.subarray(0, count));
}
