/** Small JSON files that features keep in the data directory. */
import { basename } from "node:path";
import type { Static, TSchema } from "typebox";
import { validate } from "../../api/validate.ts";
import { checkIntact, writeCheckedFile } from "../../host/data-dir/file-checksums.ts";
import { readTextFile } from "../../host/files.ts";

/**
 * Resolves with undefined if the file does not exist. Rejects if it is unreadable, damaged or invalid,
 * or if it is `secret` and other users can read it. Schema errors call the file `name`.
 */
export async function readJsonFile<Schema extends TSchema>(
  path: string,
  schema: Schema,
  { secret = true, name = basename(path) } = {},
): Promise<Static<Schema> | undefined> {
  checkIntact(path, "BAD_DATA_DIR");
  const text = await readTextFile(path, { code: "BAD_DATA_DIR", secret });
  if (text === undefined) return undefined;
  const content: unknown = JSON.parse(text);
  validate(schema, content, name);
  return content as Static<Schema>;
}

/** Replaces the file atomically. The text is indented, so that a person can repair it. */
export function writeJsonFile(path: string, content: object): Promise<void> {
  return writeCheckedFile(path, `${JSON.stringify(content, undefined, 2)}\n`);
}
