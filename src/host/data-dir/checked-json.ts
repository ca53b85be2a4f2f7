/** JSON objects that carry their own checksum, for records that nobody edits. Earlier releases wrote none, and ignore it. */
import { checksumOf } from "./file-checksums.ts";

export function stringifyChecked(record: object): string {
  return JSON.stringify({ ...record, checksum: checksumOf(JSON.stringify(record)) });
}

/** Undefined if the text is damaged. */
export function parseChecked(text: string): object | undefined {
  try {
    const { checksum, ...record } = JSON.parse(text) as { readonly checksum?: string };
    const isWhole = checksum === undefined || checksum === checksumOf(JSON.stringify(record));
    return isWhole ? record : undefined;
  } catch {
    return undefined;
  }
}
