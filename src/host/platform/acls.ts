/** POSIX access control lists on Linux. Node has no calls for them, so this runs the GNU coreutils, and blocks meanwhile. */
import { isLinux } from "./os.ts";
import { askSystemNow } from "./system-programs.ts";

/** The inode numbers of those paths that have an ACL. Empty on systems that have no way to tell. */
export function inodesWithAcl(paths: readonly string[]): number[] {
  if (!isLinux) return [];
  return Array.from(list(paths).matchAll(/^ *(\d+) \S{10}\+/gm), ([, ino]) => Number(ino));
}

function list(paths: readonly string[]): string {
  try {
    return askSystemNow(["ls", "-dinq", "--", ...paths]);
  } catch (error) {
    const { code, status, stdout } = error as { code?: string; status?: number; stdout: string };
    if (code === "ENOENT") return "";
    if (status) return stdout; // some of the paths are gone
    throw error;
  }
}

/** Gives a file the mode and the ACL of another, or takes its ACL away if the other has none. False if that fails. */
export function copyAcl(from: string, to: string): boolean {
  try {
    askSystemNow([
      "cp",
      "--attributes-only",
      "--no-dereference",
      "--preserve=mode",
      "--",
      from,
      to,
    ]);
    return true;
  } catch {
    return false;
  }
}
