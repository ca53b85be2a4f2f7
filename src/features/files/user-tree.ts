/**
 * Decides what may be taken from a tree that a user names, for everything that sends one to other members:
 *
 * 1. Never a node's data directory, which has keys, or a folder's `.coterie`, which has its deleted files.
 * 2. What git or a synchronized folder ignores only on request, or if the user has named that very path.
 * 3. What is behind a link out of the tree only on request.
 */
import { join, resolve, sep } from "node:path";
import { CoterieError, quotePath } from "../../core/errors.ts";
import { DataDirGuard, dataDirError, refuseDataDir } from "../../host/data-dir/guard.ts";
import { hasFolderStateName, isInFolderState } from "../../host/data-dir/synced-folder.ts";
import { resolveLinks } from "../../host/files.ts";
import { RulesOnDisk } from "./folders/rules-on-disk.ts";

/** What happens to a link out of the tree. `keep` takes the link itself, and `follow` its target. */
export type LinkAction = "refuse" | "skip" | "follow" | "keep";

export type TreeOptions = {
  readonly links?: LinkAction | undefined;
  readonly includeIgnored?: boolean | undefined;
  /** The daemon chose the path, which may be inside its data directory. */
  readonly isWorkplace?: boolean | undefined;
};

export type Withheld = "private" | "ignored";

/** Serves one operation. Its methods take absolute paths without symbolic links. */
export class UserTree {
  /** The real path of what the user has named. */
  readonly top: string;
  readonly #links: LinkAction;
  readonly #guard = new DataDirGuard();
  readonly #rules: RulesOnDisk | undefined;

  /** Throws `BAD_FILE` if nothing may be taken from the path. */
  constructor(path: string, { links = "refuse", includeIgnored, isWorkplace }: TreeOptions) {
    if (!isWorkplace) refuseDataDir("add", path);
    else if (this.#guard.excludes(path)) throw dataDirError("add", path);
    this.top = resolve(resolveLinks(path));
    this.#links = links;
    this.#rules = includeIgnored || isWorkplace ? undefined : new RulesOnDisk(this.top);
  }

  contains(path: string): boolean {
    return join(path, sep).startsWith(join(this.top, sep));
  }

  /** For an entry of a directory that is taken. A link counts as itself. */
  withholds(path: string, kind: "folder" | "link" | "file" | "other"): Withheld | undefined {
    if (kind === "folder" && hasFolderStateName(path)) return "private";
    if (kind !== "link" && this.#guard.excludes(path)) return "private";
    return this.ignores(path, kind === "folder") ? "ignored" : undefined;
  }

  ignores(path: string, isDirectory: boolean): boolean {
    return this.#rules?.ignores(path, isDirectory) === true;
  }

  /** For the target of a link that is followed, which may be anywhere. */
  withholdsTarget(path: string, isDirectory: boolean): Withheld | undefined {
    if (this.#guard.coversReal(path) || isInFolderState(path)) return "private";
    return this.withholds(path, isDirectory ? "folder" : "file");
  }

  /** For a link that leads out of the tree. Throws `BAD_FILE` unless the user has chosen. */
  actionFor(link: string, target: string): Exclude<LinkAction, "refuse"> {
    if (this.#links !== "refuse") return this.#links;
    throw new CoterieError(
      "BAD_FILE",
      `cannot add ${quotePath(link)}: it is a symbolic link out of the folder, to ${quotePath(target)}`,
      { hint: "leave such links out with --links skip, or send their targets with --links follow" },
    );
  }
}
