/** Tells the errors by which a disk says that it cannot hold something from those that may pass. */
import { basename } from "node:path";

type SystemError = NodeJS.ErrnoException & { readonly dest?: string };

/** Windows reports a call that the disk lacks as `EISDIR`. */
const unsupportedCodes = ["EPERM", "ENOTSUP", "EOPNOTSUPP", "ENOSYS", "EISDIR"];
const creatingCalls = ["open", "mkdir", "symlink", "link", "rename"];
/** The characters that exFAT, NTFS and SMB refuse. */
// oxlint-disable-next-line no-control-regex
const reserved = /[\\:*?"<>|\u0001-\u001f]/;

/** True if a call for links or modes has failed because the disk has none, or decides them itself. */
export function isUnsupported(error: unknown): boolean {
  return unsupportedCodes.includes((error as SystemError).code ?? "");
}

/** A handler for `catch` that rethrows any other error. */
export function unlessUnsupported(error: unknown): void {
  if (!isUnsupported(error)) throw error;
}

/** Why the disk can never hold what a call has tried to create or write. Undefined for any other error. */
export function whyDiskRefuses(error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined;
  const { code, syscall = "", path = "", dest = path }: SystemError = error;
  // Files are flushed together, so such an error may be about another file.
  if (code === "EFBIG" && !syscall.endsWith("sync")) return "the file is too large for this disk";
  if (!creatingCalls.includes(syscall)) return undefined;
  if (code === "ENAMETOOLONG") return "its name or path is too long for this disk";
  if (syscall === "symlink" && isUnsupported(error))
    return "symbolic links cannot be created on this disk";
  const [character] = reserved.exec(basename(dest)) ?? [];
  const isBadName = code === "EINVAL" || code === "EILSEQ";
  // Some drivers report such a name as a missing directory.
  if (character !== undefined && (isBadName || code === "ENOENT"))
    return `this disk does not allow ${JSON.stringify(character)} in a name`;
  return isBadName ? "this disk does not allow that name" : undefined;
}
