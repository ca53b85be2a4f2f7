import { lstat, mkdtemp, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { CommandContext } from "../../../cli/context.ts";
import { CoterieError, quotePath } from "../../../core/errors.ts";
import { refuseDataDir } from "../../../host/data-dir/guard.ts";
import { errnoOf } from "../../../host/files.ts";
import { rename } from "../../../host/platform/rename.ts";

type PlaceOptions = {
  readonly folder: string;
  /** Replace files of the same name, but no folders. */
  readonly replaces: boolean;
};

/** Puts the files of a result into a folder that may have others. Rejects with `BAD_FILE` if a name is taken. */
export async function placeFiles(
  { client }: CommandContext,
  cid: string,
  { folder, replaces }: PlaceOptions,
): Promise<void> {
  const temporary = await mkdtemp(join(folder, ".coterie-"));
  try {
    const found = join(temporary, "files");
    const query = { path: found, links: "skip" } as const;
    const progress = client.stream("POST /v1/files/{what}/get", { what: cid, query });
    for await (const { result } of progress) if (result !== undefined) break;
    await merge(found, { folder, replaces });
  } finally {
    await rm(temporary, { recursive: true, force: true });
  }
}

/** Folders of the same name become one. */
async function merge(from: string, { folder, replaces }: PlaceOptions): Promise<void> {
  for (const name of await readdir(from)) {
    const [source, target] = [join(from, name), join(folder, name)];
    const [kind, present] = [await kindOf(source), await kindOf(target)];
    if (present !== undefined) refuseDataDir("write", target);
    const isReplaced = replaces && kind === "other" && present === "other";
    if (present === undefined || isReplaced) await rename(source, target);
    else if (kind === "folder" && present === "folder") {
      await merge(source, { folder: target, replaces });
    } else throw new CoterieError("BAD_FILE", `${quotePath(target)} already exists`);
  }
}

async function kindOf(path: string): Promise<"folder" | "other" | undefined> {
  try {
    return (await lstat(path)).isDirectory() ? "folder" : "other";
  } catch (error) {
    if (errnoOf(error) !== "ENOENT") throw error;
    return undefined;
  }
}
