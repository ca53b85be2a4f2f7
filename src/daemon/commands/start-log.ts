/** Reads `daemon.log`, where a daemon logs in the background and under launchd. */
import { existsSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { parseErrorBody } from "../../api/client/request.ts";
import type { CoterieError } from "../../core/errors.ts";

/** What a daemon writes while it starts: everything after `from` bytes. */
export type StartLog = { readonly file: string; readonly from: number };

const tailBytes = 64 * 1024;

/** For the next start. */
export function startLogOf(dataDir: string): StartLog {
  const file = join(dataDir, "daemon.log");
  return { file, from: existsSync(file) ? statSync(file).size : 0 };
}

/** The error with which the daemon gave up, as if this process had met it; undefined if there is none. */
export async function readStartError(log: StartLog): Promise<CoterieError | undefined> {
  if (!existsSync(log.file)) return undefined;
  return lastErrorIn(await readStartLog(log));
}

/** Parses the error that a command with `--json` wrote to stderr. */
export function lastErrorIn(text: string): CoterieError | undefined {
  const last = text.split("\n").findLast((line) => line.startsWith('{"error":'));
  return last === undefined ? undefined : parseErrorBody(JSON.parse(last));
}

/** The last lines, and when the file was written last. Undefined if there is none. */
export async function readLastLog(
  dataDir: string,
): Promise<{ file: string; lines: string[]; writtenAt: number } | undefined> {
  const { file } = startLogOf(dataDir);
  if (!existsSync(file)) return undefined;
  const lines = (await readStartLog({ file, from: 0 })).trimEnd().split("\n");
  return { file, lines, writtenAt: statSync(file).mtimeMs };
}

/** At most the last 64 KiB, in whole lines. */
async function readStartLog({ file: path, from }: StartLog): Promise<string> {
  await using file = await open(path, "r");
  const { size } = await file.stat();
  const at = Math.max(from, size - tailBytes);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(size - at), 0, size - at, at);
  const text = buffer.toString("utf8", 0, bytesRead);
  return at === from ? text : text.slice(text.indexOf("\n") + 1);
}
