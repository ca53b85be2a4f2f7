/** Saves the values that a recovery discards, as lines of JSON. Layout: docs/reference/formats/storage.md. */
import { appendFile, mkdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileError } from "../../../../host/files.ts";
import { syncFolder } from "../../../../host/platform/files/flush.ts";

/** The name does not end in `.jsonl`, since such files are taken for exports, and deleted to make room. */
export function discardFilePath(folder: string, nowMs: number): string {
  return join(folder, `council-${new Date(nowMs).toISOString().replaceAll(":", "-")}.ndjson`);
}

/** Resolves when the values are on disk. Throws `STORE_FULL`, `STORE_READ_ONLY` or `BAD_DATA_DIR`. */
export async function appendDiscards(path: string, discards: readonly object[]): Promise<void> {
  const folder = dirname(path);
  const lines = discards.map((discard) => `${JSON.stringify({ version: 1, ...discard })}\n`);
  try {
    await mkdir(folder, { recursive: true, mode: 0o700 });
    await appendFile(path, lines.join(""), { mode: 0o600, flush: true });
    for (const each of [folder, dirname(folder)]) await syncFolder(each);
  } catch (error) {
    throw fileError("write", path, error);
  }
}
