/** Access control lists on Linux and macOS. Node has no calls for them, so this runs `ls` and GNU `cp`, and blocks meanwhile. */
import fs, { constants } from "node:fs";
import { Denials } from "./macos-acls.ts";
import { isLinux, isMacOs } from "../os.ts";
import { askSystemNow } from "../system-programs.ts";

/** Node does not export it; see open(2). */
const O_TMPFILE = 0o20000000 | constants.O_DIRECTORY;

/** The inode numbers of those paths that would be more open without their ACL. Empty on systems that have no way to tell. */
export function inodesWithAcl(paths: readonly string[]): number[] {
  if (isMacOs) return denials(paths).inodes;
  if (!isLinux) return [];
  return Array.from(list("-dinq", paths).matchAll(/^ *(\d+) \S{10}\+/gm), ([, ino]) => Number(ino));
}

const denials = (paths: readonly string[]): Denials => new Denials(list("-deilnq", paths));

function list(options: string, paths: readonly string[]): string {
  try {
    // Homebrew's ls may come first in the PATH
    return askSystemNow([isMacOs ? "/bin/ls" : "ls", options, "--", ...paths]);
  } catch (error) {
    const { code, status, stdout } = error as { code?: string; status?: number; stdout: string };
    if (code === "ENOENT") return "";
    if (status) return stdout; // some of the paths are gone
    throw error;
  }
}

/**
 * Gives a file the mode and the ACL of another, or takes its ACL away if the other has none. False if that fails. On macOS, it only
 * checks that the file has inherited the same denials.
 */
export function copyAcl(from: string, to: string): boolean {
  return isMacOs ? denials([from, to]).areKept(from, to) : copyMode("--no-dereference", from, to);
}

function copyMode(links: string, from: string, to: string): boolean {
  try {
    askSystemNow(["cp", "--attributes-only", links, "--preserve=mode", "--", from, to]);
    return true;
  } catch {
    return false;
  }
}

/** For each directory, a summary of what new files inherit there, to compare with others. On Linux it starts no program. */
export function defaultAcls(directories: readonly string[]): (string | undefined)[] {
  if (!isMacOs)
    return directories.map((path) => withUnnamedFile(path, (file) => `${fs.fstatSync(file).mode}`));
  const found = denials(directories);
  return directories.map((path) =>
    fs.existsSync(path) ? (found.inheritedIn(path) ?? "") : undefined,
  );
}

/** Gives a file the mode and the ACL of one that is created in the directory. False if that fails, as it does on macOS. */
export function inheritAcl(directory: string, to: string): boolean {
  const copy = (file: number): boolean =>
    copyMode("--dereference", `/proc/${fs.readlinkSync("/proc/self")}/fd/${file}`, to);
  return withUnnamedFile(directory, copy) ?? false;
}

/** Undefined where there are no such files. */
function withUnnamedFile<T>(directory: string, use: (file: number) => T): T | undefined {
  if (!isLinux) return undefined;
  let file: number | undefined;
  try {
    file = fs.openSync(directory, O_TMPFILE | constants.O_RDWR, 0o777);
    return use(file);
  } catch {
    return undefined;
  } finally {
    if (file !== undefined) fs.closeSync(file);
  }
}
