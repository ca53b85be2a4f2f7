import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

/**
 * Returns the URL of a file that leads a browser to `url`, and that only this user can read. Unlike the arguments of the program
 * that opens the browser, it does not show the token to other users.
 */
export async function writeRedirect(url: string): Promise<string> {
  const path = join(await mkdtemp(join(tmpdir(), "coterie-ui-")), "open.html");
  const page = `<!doctype html><meta http-equiv="refresh" content="0;url=${encodeURI(url)}">\n`;
  await writeFile(path, page, { mode: 0o600 });
  return pathToFileURL(path).href;
}
