/** The files of a page, which `npm run build` writes to a folder in `dist`. Only these names exist, so that no path leads elsewhere. */
import { readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { CoterieError } from "../core/errors.ts";
import { lateFile } from "../host/process/late-files.ts";

export type PageFile = { readonly type: string; readonly bytes: Uint8Array };

export const pageFileTypes: Readonly<Record<string, string>> = {
  "index.html": "text/html; charset=utf-8",
  "page.js": "text/javascript; charset=utf-8",
  "style.css": "text/css; charset=utf-8",
  "icon.svg": "image/svg+xml",
};

/** Throws `NOT_FOUND` if the page was not built. */
export async function readPageFiles(name: string): Promise<ReadonlyMap<string, PageFile>> {
  const folder = import.meta.url.endsWith(".ts") ? `../../dist/${name}/` : `./${name}/`;
  const read = async ([file, type]: [string, string]): Promise<[string, PageFile]> => {
    const path = fileURLToPath(new URL(folder + file, import.meta.url));
    return [file, { type, bytes: lateFile(`${name}/${file}`) ?? (await readFile(path)) }];
  };
  try {
    return new Map(await Promise.all(Object.entries(pageFileTypes).map(read)));
  } catch (cause) {
    const options = { cause, hint: "build it with: npm run build" };
    throw new CoterieError("NOT_FOUND", "the files of the page are missing", options);
  }
}
