/** The journal has a line of JSON for each message, written when it is delivered or lost. Like a log, it is truncated at 64 MiB. */
import { createReadStream, existsSync, statSync, writeFileSync } from "node:fs";
import { copyFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { logFileBytesMax, readLogEnd } from "../../../src/host/observability/log-file.ts";
import { testnetLimits } from "../../lab/limits.ts";
import { firstPartPath, journalPath } from "../../lab/record/history-file.ts";

export type JournalEntry = {
  readonly sentMs: number;
  readonly endMs: number;
  /** A node such as `n0`, a service, or a client by its name in the history, such as `process 0`. */
  readonly from: string;
  readonly to: string;
  readonly isLost: boolean;
  readonly type: string;
  /** The beginning of the message. */
  readonly text: string;
};

/** The clock of the journal and the history. All processes of a machine share it, and clock faults leave it alone. */
export const monotonicMs = (): number => Number(process.hrtime.bigint() / 1_000n) / 1_000;

export const clientName = (process: string): string => `process ${process}`;
export const isClient = (name: string): boolean => name.startsWith(clientName(""));

/** Returns undefined for a line that was cut by truncation, or is still being written. */
export function parseEntry(line: string): JournalEntry | undefined {
  try {
    return line.startsWith('{"sentMs"') ? (JSON.parse(line) as JournalEntry) : undefined;
  } catch {
    return undefined;
  }
}

export function journalText(line: string): string {
  const { journalTextCharsMax: max } = testnetLimits;
  return line.length > max ? `${line.slice(0, max)}… (cut from ${line.length} characters)` : line;
}

/** Returns a function that truncates a full journal. The beginning is copied in the background first, which delays no message. */
export function journalLimiter(dir: string): () => Promise<void> {
  const path = journalPath(dir);
  const isFull = (): boolean =>
    (statSync(path, { throwIfNoEntry: false })?.size ?? 0) > logFileBytesMax;
  let copying: Promise<void> | undefined;
  return async () => {
    if (!isFull()) return;
    await (copying ??= copyFile(path, firstPartPath(path)));
    if (!isFull()) return;
    const end = readLogEnd(path);
    const note = JSON.stringify({ note: "the journal reached 64 MiB, and was cut here" });
    writeFileSync(path, note + end.slice(end.indexOf("\n")));
  };
}

/** Ends early when the signal aborts. */
export async function* readJournal(
  dir: string,
  signal?: AbortSignal,
): AsyncGenerator<JournalEntry> {
  let lastMs = -Infinity;
  for (const path of [firstPartPath(journalPath(dir)), journalPath(dir)].filter(existsSync)) {
    const readUntilMs = lastMs; // The two parts may overlap.
    const input = createReadStream(path);
    try {
      for await (const line of createInterface({ input })) {
        if (signal?.aborted) return;
        const entry = parseEntry(line);
        if (entry === undefined || entry.endMs <= readUntilMs) continue;
        lastMs = entry.endMs;
        yield entry;
      }
    } finally {
      input.destroy();
    }
  }
}
