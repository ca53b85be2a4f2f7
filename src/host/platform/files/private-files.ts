/** Keeps other local users out of files: by modes on Unix, and by access control lists on Windows, whose modes mean nothing. */
import { chmodSync, statSync } from "node:fs";
import { userInfo } from "node:os";
import { isWindows } from "../os.ts";
import { runWindowsProgram } from "../windows-programs.ts";

/** False where `othersMayRead` cannot tell. */
export const hasModes = !isWindows;

/** True if the mode gives group or others any permission. */
export function othersMayRead(mode: number): boolean {
  return hasModes && (mode & 0o077) !== 0;
}

export function isOwnedByUser(uid: number): boolean {
  return process.getuid === undefined || process.getuid() === uid;
}

/** Closes a file or folder to others. On Windows, what a folder holds inherits that. */
export function makePrivate(path: string): void {
  const isFolder = statSync(path).isDirectory();
  if (hasModes) return chmodSync(path, isFolder ? 0o700 : 0o600);
  const [sid] = /\bS-1-[\d-]+/.exec(runWindowsProgram("whoami.exe", ["/user"])) ?? [];
  const user = sid === undefined ? userInfo().username : `*${sid}`;
  for (const words of icaclsCalls(user, isFolder))
    runWindowsProgram("icacls.exe", [path, ...words]);
}

/** From "Security identifiers" in the Windows Server documentation. */
const localSystem = "*S-1-5-18";
/** Everyone, Interactive, Authenticated Users, Users and Guests. */
const allUsers = ["*S-1-1-0", "*S-1-5-4", "*S-1-5-11", "*S-1-5-32-545", "*S-1-5-32-546"];

/** The owner comes last, since it needs the full access. Another owner could change the list back. */
function icaclsCalls(user: string, isFolder: boolean): string[][] {
  const rights = isFolder ? "(OI)(CI)F" : "F";
  const grants = [user, localSystem].map((who) => `${who}:${rights}`);
  return [
    ["/inheritance:r", "/grant:r", ...grants, "/remove:g", ...allUsers],
    ["/setowner", user],
  ];
}
