/**
 * Keeps the address of the page and the hashes of its sessions in a file, so that bookmarks and open pages outlast the daemon.
 */
import { Type } from "typebox";
import type { Clock } from "../../../core/ports.ts";
import { writeCheckedFile } from "../../../host/data-dir/file-checksums.ts";
import type { SavedPage } from "../../../pages/page-server.ts";
import { readJsonFile } from "../../framework/json-file.ts";

const PageFile = Type.Object({
  version: Type.Union([Type.Literal(1), Type.Literal(2)]),
  savedAt: Type.Number({ description: "Unix ms" }),
  port: Type.Integer({ minimum: 1, maximum: 65_535 }),
  root: Type.String({ pattern: "^/[0-9a-f]{16}/$" }),
  sessions: Type.Array(Type.String({ pattern: "^[0-9a-f]{64}$" })),
});

export function savePage(
  path: string,
  page: SavedPage,
  clock: Pick<Clock, "wallMs">,
): Promise<void> {
  const file = { version: 2, savedAt: clock.wallMs(), ...page };
  return writeCheckedFile(path, `${JSON.stringify(file)}\n`);
}

/** Undefined if there is none. Throws `BAD_DATA_DIR` or `BAD_REQUEST` for a damaged file. */
export async function readSavedPage(path: string): Promise<SavedPage | undefined> {
  const file = await readJsonFile(path, PageFile);
  if (file === undefined) return undefined;
  const { version, port, root, sessions } = file;
  // version 1 has the values of cookies, which the page no longer sends
  return { port, root, sessions: version === 1 ? [] : sessions };
}
