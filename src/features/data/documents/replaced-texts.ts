/** The history has no edits of documents, so `doc edit` keeps each text from which it removes something, in the data directory. */
import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { writeFileAtomic } from "../../../host/files.ts";
import { mergeBaseFolder } from "./merge-base.ts";

const keptMax = 100;

/** Resolves with the path of the copy. The oldest ones make room. */
export async function keepReplaced(
  dataDir: string,
  {
    key,
    side,
    text,
  }: { readonly key: string; readonly side: "document" | "file"; readonly text: string },
  at: Date,
): Promise<string> {
  const folder = join(dataDir, mergeBaseFolder, "replaced");
  await mkdir(folder, { recursive: true, mode: 0o700 });
  for (const old of (await readdir(folder)).toSorted().slice(0, 1 - keptMax))
    await rm(join(folder, old), { force: true });
  const label = key.replaceAll(/[^\w.-]+/g, "_").slice(0, 40);
  const path = join(folder, `${at.toISOString().replaceAll(":", "")}-${label}.${side}.txt`);
  await writeFileAtomic(path, text);
  return path;
}
