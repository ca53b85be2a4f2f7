/** Makes reads of parts of files fail, as a disk with bad sectors does. The simulator uses it too. */
import { closeSync, fstatSync, openSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";

/** The open descriptor keeps the inode from being reused. */
type BadRange = { descriptor: number; inode: number; from: number; to: number; code: string };
type Read = (this: FileHandle, ...request: [Buffer, number, number, number]) => Promise<unknown>;

const handle = await open(import.meta.filename);
await handle.close();
const handles = Object.getPrototypeOf(handle) as { read: Read; truncate: FileHandle["truncate"] };

export class BadSectors implements Disposable {
  readonly #usual = { read: handles.read, truncate: handles.truncate };
  readonly #ranges: BadRange[] = [];

  constructor() {
    const { read, truncate } = this.#usual;
    const ranges = this.#ranges;
    // What is cut off and written again gets other sectors.
    handles.truncate = function (this: FileHandle, size = 0) {
      for (const range of ranges.filter(({ inode }) => inode === fstatSync(this.fd).ino))
        range.to = size > range.from ? Math.min(range.to, size) : 0;
      return truncate.call(this, size);
    };
    handles.read = async function (buffer, offset, length, at) {
      const inode = ranges.length > 0 && this.fd >= 0 ? fstatSync(this.fd).ino : undefined;
      const bad = ranges.find(
        (range) => range.inode === inode && range.from < at + length && at < range.to,
      );
      if (bad === undefined) return read.call(this, buffer, offset, length, at);
      // Like Linux, it first returns the bytes before the bad ones.
      if (at < bad.from) return read.call(this, buffer, offset, bad.from - at, at);
      throw Object.assign(new Error(`${bad.code}: the disk fails, read`), { code: bad.code });
    };
  }

  add({ path, from, to }: { path: string; from: number; to: number }, code = "EIO"): void {
    const descriptor = openSync(path, "r");
    this.#ranges.push({ descriptor, inode: fstatSync(descriptor).ino, from, to, code });
  }

  /** The disk works again, as after a loose cable. */
  clear(): void {
    for (const { descriptor } of this.#ranges.splice(0)) closeSync(descriptor);
  }

  [Symbol.dispose](): void {
    this.clear();
    Object.assign(handles, this.#usual);
  }
}
