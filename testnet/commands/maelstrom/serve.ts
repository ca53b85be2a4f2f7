/** `coterie maelstrom serve`. Maelstrom starts a web server for its results, but our reports are plain files. */
import { readdirSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type { CommandContext } from "../../../src/cli/context.ts";
import { showPage } from "../../../src/cli/open-browser.ts";
import { CoterieError } from "../../../src/core/errors.ts";

/** Throws `NOT_FOUND`. */
export async function showLatestReport(
  call: CommandContext,
  options: { readonly report: string; readonly open: boolean },
): Promise<void> {
  const folder = resolve(options.report);
  const isFolder = statSync(folder, { throwIfNoEntry: false })?.isDirectory() === true;
  const [latest] = (isFolder ? readdirSync(folder) : [])
    .filter((name) => name.endsWith(".html"))
    .map((name) => resolve(folder, name))
    .toSorted((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs);
  if (latest === undefined) {
    throw new CoterieError("NOT_FOUND", `${folder} has no report`, {
      hint: "run `coterie maelstrom test` first, or name its folder with --report",
    });
  }
  await showPage(call, pathToFileURL(latest).href, options);
}
