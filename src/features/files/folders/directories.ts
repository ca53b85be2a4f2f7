/** Checks of the directory that a user wants to synchronize. */
import { existsSync } from "node:fs";
import { access, constants, mkdir, readdir, stat } from "node:fs/promises";
import { isAbsolute, join } from "node:path";
import { CoterieError, quotePath } from "../../../core/errors.ts";
import { refuseDataDir } from "../../../host/data-dir/guard.ts";
import { pathError, resolveLinks } from "../../../host/files.ts";
import { quote } from "../../../host/platform/shell.ts";
import { refuseClaimed } from "./claims.ts";
import { pathWithin } from "./locate.ts";
import { IgnoreRules } from "./model/ignore-rules.ts";
import { ownDirectory } from "./model/paths.ts";

/** A directory that no folder may be in or around, and how to name it. */
export type Occupied = { readonly path: string; readonly what: string };

/** Returns its real path. Throws `BAD_REQUEST`, `BAD_FILE` or `CONFLICT`. */
export async function checkDirectory(
  given: string,
  dataDir: string,
  folders: readonly Occupied[],
  creates: boolean,
): Promise<string> {
  if (!isAbsolute(given) || given.includes("\0")) {
    throw new CoterieError("BAD_REQUEST", `${quotePath(given)} is not an absolute path`);
  }
  try {
    const path = resolveLinks(given);
    const own = { path: dataDir, what: "the data directory, which has this node's keys" };
    for (const other of [own, ...folders]) {
      const real = resolveLinks(other.path);
      if (pathWithin(real, path) === undefined && pathWithin(path, real) === undefined) continue;
      throw new CoterieError("CONFLICT", `${quotePath(path)} overlaps ${other.what}`, {
        hint: `choose a directory that is not inside, and does not contain, ${quotePath(real)}`,
      });
    }
    refuseDataDir("synchronize", path);
    await refuseClaimed(path, dataDir);
    if (creates && !existsSync(path)) await mkdir(path, { recursive: true });
    if (!(await stat(path)).isDirectory()) {
      const hint = "synchronize the directory that it is in, or run: coterie share add";
      throw new CoterieError("BAD_FILE", `${quotePath(path)} is not a directory`, { hint });
    }
    await access(path, constants.R_OK | constants.W_OK);
    return path;
  } catch (error) {
    throw pathError("use", given, error, "BAD_FILE");
  }
}

/** True if a folder's own directory is no longer at its old place, but at the new one. */
export function isMoved(from: string, to: string): boolean {
  return !existsSync(join(from, ownDirectory)) && existsSync(join(to, ownDirectory));
}

/** Says how to go on if a folder's directory is gone, as on a new disk. Nothing creates it, since its disk may only be unmounted. */
export function missingDirectory(name: string, path: string): CoterieError | undefined {
  if (existsSync(path)) return undefined;
  const command = (verb: string): string => `coterie folder ${verb} ${quote(name)}`;
  const ways = [
    `mount its disk, or if it was moved, run: ${command("join")} DIRECTORY`,
    `to fetch the files again, create ${quotePath(path)} and run: ${command("confirm")} --rejoin`,
    `to fetch them into another directory, run: ${command("leave")}; then join it again`,
  ];
  const message = `the directory of the folder ${name}, ${quotePath(path)}, does not exist`;
  return new CoterieError("NOT_FOUND", message, { hint: ways.join("; ") });
}

export function isSameDirectory(known: string, given: string): boolean {
  return isAbsolute(given) && existsSync(given) && resolveLinks(given) === known;
}

export async function hasFiles(path: string): Promise<boolean> {
  const rules = new IgnoreRules("");
  return (await readdir(path)).some((name) => !rules.ignores(name, true));
}
