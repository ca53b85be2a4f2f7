import type { FolderSummary } from "../../../../api/schema.ts";
import type { CommandContext } from "../../../../cli/context.ts";
import { CoterieError, quotePath } from "../../../../core/errors.ts";
import { expandHome } from "../../../../host/data-dir/data-dir.ts";
import { locate } from "../locate.ts";

const listHint = "list the folders with: coterie folder ls";

/** The one with this name or around this path. Without either, the current one, or else all. */
export async function findFolders(call: CommandContext, given?: string): Promise<FolderSummary[]> {
  const { folders } = await call.client.request("GET /v1/folders");
  const found =
    folders.find(({ name }) => name === given?.replace(/^@/, "")) ??
    (given === undefined || /[/\\]|^[.~]/.test(given)
      ? locate(folders, expandHome(given ?? "."))?.folder
      : undefined);
  if (found !== undefined) return [found];
  if (given === undefined) return folders;
  throw new CoterieError("NOT_FOUND", `this node has no folder ${quotePath(given)}`, {
    hint: listHint,
  });
}

export async function findFolder(call: CommandContext, given?: string): Promise<FolderSummary> {
  const [folder, another] = await findFolders(call, given);
  if (folder === undefined)
    throw new CoterieError("NOT_FOUND", "this node has no folders", { hint: listHint });
  if (another === undefined) return folder;
  throw new CoterieError("USAGE", "this node has several folders, so name one", { hint: listHint });
}

/** The input of the routes about one path. */
export async function findPath(call: CommandContext, given: string) {
  const { folders } = await call.client.request("GET /v1/folders");
  const found = locate(folders, expandHome(given));
  if (found !== undefined) return { name: found.folder.name, query: { path: found.path } };
  throw new CoterieError("NOT_FOUND", `${quotePath(given)} is not in a synchronized folder`, {
    hint: listHint,
  });
}
