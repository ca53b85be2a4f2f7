/**
 * Tells whether an open file is still the one at its path. A process can go on reading and flushing a file that was deleted, moved,
 * replaced or unmounted, but the next process would not find what it wrote.
 */
import { type BigIntStats, fstatSync, openSync, statSync } from "node:fs";
import { CoterieError } from "../../core/errors.ts";
import { errnoOf, fileProblem } from "../files.ts";

type FileId = Pick<BigIntStats, "dev" | "ino">;

/** Plain data, so that other threads can check it too. On some systems the two ids differ for one file. */
export type HeldFile = {
  readonly path: string;
  /** While it is open, no other file gets the same inode number. */
  readonly descriptor: number;
  idByPath: FileId;
  idByDescriptor: FileId;
};

const exact = { bigint: true } as const;
const idOf = ({ dev, ino }: FileId): FileId => ({ dev, ino });
const isSame = (one: FileId, other: FileId): boolean =>
  one.ino === other.ino && one.dev === other.dev;

/** The caller closes the descriptor. That releases this process's locks on the file (fcntl(2)), so close SQLite first. */
export function holdFile(path: string, descriptor: number = openSync(path, "r")): HeldFile {
  const idByPath = idOf(statSync(path, exact));
  return { path, descriptor, idByPath, idByDescriptor: idOf(fstatSync(descriptor, exact)) };
}

/** Throws `STORE_LOST`. It normally takes one system call. */
export function checkHeld(file: HeldFile): void {
  try {
    if (isAtPath(file)) return;
  } catch (error) {
    const errno = errnoOf(error);
    if (errno === "ENOENT") throw lostError(file.path);
    if (errno !== "EACCES" && errno !== "EPERM")
      throw lostError(file.path, `cannot be reached (${fileProblem(error)})`);
    // Wrong permissions lose nothing, and writes resume once they are corrected.
    if (fstatSync(file.descriptor).nlink > 0) return;
  }
  throw lostError(file.path, "was replaced");
}

function isAtPath(file: HeldFile): boolean {
  const atPath = statSync(file.path, exact);
  if (isSame(atPath, file.idByPath)) return true;
  const open = fstatSync(file.descriptor, exact);
  if (open.nlink === 0n || isSame(open, file.idByDescriptor)) return false;
  // The open file has a new number too, as happens on FAT, overlayfs and FUSE.
  file.idByPath = idOf(atPath);
  file.idByDescriptor = idOf(open);
  return true;
}

export function lostError(path: string, what = "was deleted, moved or unmounted"): CoterieError {
  return new CoterieError("STORE_LOST", `${path} ${what} while the node was running`, {
    hint: "put the files back if you still have them, then run: coterie up",
  });
}
