/** The history has no edits of documents, so `doc edit` keeps each text from which it removes something, in the data directory. */
import { existsSync } from "node:fs";
import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { writeFileAtomic } from "../../../host/files.ts";

const keptMax = 100;

/** The daemon loads this file too, so it cannot import the name from merge-base.ts, which needs the client. */
const folderIn = (dataDir: string): string => join(dataDir, "edits", "replaced");
/** No label has an `@`, so a key cannot pass for a namespace. */
const tagOf = (namespaceId: string): string => `@${namespaceId.slice(0, 16)}`;

/** Resolves with the path of the copy. The oldest ones make room. */
export async function keepReplaced(
  dataDir: string,
  {
    key,
    namespaceId,
    side,
    text,
  }: {
    readonly key: string;
    /** Of a private namespace. */
    readonly namespaceId: string | undefined;
    readonly side: "document" | "file";
    readonly text: string;
  },
  at: Date,
): Promise<string> {
  const folder = folderIn(dataDir);
  await mkdir(folder, { recursive: true, mode: 0o700 });
  for (const old of (await readdir(folder)).toSorted().slice(0, 1 - keptMax))
    await rm(join(folder, old), { force: true });
  const label = key.replaceAll(/[^\w.-]+/g, "_").slice(0, 40);
  const tag = namespaceId === undefined ? "" : tagOf(namespaceId);
  const path = join(folder, `${at.toISOString().replaceAll(":", "")}-${label}${tag}.${side}.txt`);
  await writeFileAtomic(path, text);
  return path;
}

/** Deletes the texts of a private namespace. Those that 0.9.0 kept do not name theirs, and stay. */
export async function purgeReplaced(dataDir: string, namespaceId: string): Promise<void> {
  const folder = folderIn(dataDir);
  for (const name of existsSync(folder) ? await readdir(folder) : [])
    if (name.includes(tagOf(namespaceId))) await rm(join(folder, name), { force: true });
}
