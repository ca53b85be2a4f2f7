/**
 * Keeps the address of the page and the hashes of its sessions in a file, so that bookmarks and open pages outlast the daemon.
 */
import { type Static, Type } from "typebox";
import { validate } from "../../api/validate.ts";
import type { Clock } from "../../core/ports.ts";
import { readTextFile, writeFileAtomic } from "../../host/files.ts";
import type { SavedPage } from "../../pages/page-server.ts";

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
  return writeFileAtomic(path, `${JSON.stringify(file)}\n`);
}

/** Undefined if there is none. Throws `BAD_DATA_DIR` or `BAD_REQUEST` for a damaged file. */
export async function readSavedPage(path: string): Promise<SavedPage | undefined> {
  const text = await readTextFile(path, { code: "BAD_DATA_DIR", secret: true });
  if (text === undefined) return undefined;
  const file: unknown = JSON.parse(text);
  validate(PageFile, file, "page.json");
  const { version, port, root, sessions } = file as Static<typeof PageFile>;
  // version 1 has the values of cookies, which the page no longer sends
  return { port, root, sessions: version === 1 ? [] : sessions };
}
