/** Paths inside a folder: relative, in NFC, with `/`. The folder itself is the empty path. */
import { keyProblem } from "../../../../core/ids.ts";
import { fileNameProblem } from "../../../../host/platform/files/file-names.ts";
import { folderLimits } from "../limits.ts";

export const ignoreFile = ".coterieignore";
export const gitignoreFile = ".gitignore";
/** In each folder; it holds the marker, downloads and history. */
export const ownDirectory = ".coterie";

export const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf("/")));
export const nameOf = (path: string): string => path.slice(path.lastIndexOf("/") + 1);
export const childOf = (parent: string, name: string): string =>
  parent === "" ? name : `${parent}/${name}`;

/** HFS+ skips these code points when it compares names (Apple's Technical Note TN1150). */
const ignorable = /[\u200c-\u200f\u202a-\u202e\u206a-\u206f\ufeff]/g;
/** With the spellings that some file system takes for the same name: other case, final dots, streams, and 8.3 names. */
const reservedName = /(?:^|[/\\])(?:\.git|\.coterie|git~\d|coteri~\d)[. ]*(?:$|[/\\:])/i;

/** True for `.git`, `.coterie` and what is in them. Synchronizing corrupts a repository, and its hooks would run others' code. */
export function isReserved(path: string): boolean {
  return reservedName.test(path.replaceAll(ignorable, ""));
}

/** Why this node cannot synchronize the path, or undefined if it can. Paths from other members must pass it. */
export function pathProblem(path: string, onWindows: boolean): string | undefined {
  if (keyProblem(path) !== undefined) return "its path is longer than 1,024 bytes";
  if (path !== path.normalize()) return "its name is not in Unicode form NFC";
  for (const name of path.split("/")) {
    const problem = fileNameProblem(name, onWindows);
    if (problem !== undefined) return `its name is not allowed here: ${problem}`;
    if (onWindows && /^[^.]{1,6}~\d+(?:\.[^.]{1,3})?$/.test(name)) {
      return "its name is not allowed here: Windows may take it for another file's short name";
    }
  }
  return undefined;
}

/** `..` may only lead the target: after another link, it could climb anywhere. */
export function linkProblem(path: string, target: string, onWindows: boolean): string | undefined {
  if (onWindows) return "symbolic links are not synchronized on Windows";
  const parts = target.split("/").filter((part) => part !== "." && part !== "");
  const climbs = parts.lastIndexOf("..") + 1;
  const staysInside =
    !target.startsWith("/") &&
    climbs < path.split("/").length &&
    parts.slice(0, climbs).every((part) => part === "..");
  if (!staysInside) return "it is a symbolic link that may lead out of the folder";
  const isValid = keyProblem(target) === undefined && target.length <= folderLimits.linkBytesMax;
  return isValid ? undefined : "it is a symbolic link with an invalid target";
}

/** The name with a tag before its extension, shortened to `bytesMax`. */
export function taggedName(name: string, tag: string, bytesMax = 255): string {
  const [extension = ""] = /(?<=.)\.[^.]{1,16}$/s.exec(name) ?? [];
  const stem = Array.from(name.slice(0, name.length - extension.length));
  const tagged = (): string => stem.join("") + tag + extension;
  while (stem.length > 0 && Buffer.byteLength(tagged()) > bytesMax) stem.pop();
  return tagged();
}

/** The same on every node, so that two of them that move one loser aside make one copy. `loserId` is its `bytesId`. */
export function conflictCopyOf(path: string, loserId: string, attempt: number): string {
  const tag = `.conflict-${loserId.slice(0, 8)}${attempt === 0 ? "" : `-${attempt + 1}`}`;
  const room = 1_023 - Buffer.byteLength(parentOf(path));
  return childOf(parentOf(path), taggedName(nameOf(path), tag, Math.min(255, room)));
}

/** The path without the last tag of a conflict copy. */
export function originalOf(copy: string): string {
  return copy.replace(/^(.*)\.conflict-[0-9a-f]{8}(?:-\d+)?/s, "$1");
}

export const isConflictCopy = (path: string): boolean =>
  /\.conflict-[0-9a-f]{8}(?:-\d+)?(?:\.[^./]+)?$/.test(path);

export const isAtOrBelow = (path: string, top: string): boolean =>
  top === "" || `${path}/`.startsWith(`${top}/`);
