/** The journal has a line of JSON for each message, written when it is delivered or lost. Like a log, it is truncated at 64 MiB. */
import { createReadStream, existsSync } from "node:fs";
import { createInterface } from "node:readline";
import { journalPath } from "../record/history-file.ts";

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

export async function* readJournal(dir: string): AsyncGenerator<JournalEntry> {
  if (!existsSync(journalPath(dir))) return;
  for await (const line of createInterface({ input: createReadStream(journalPath(dir)) })) {
    const entry = parseEntry(line);
    if (entry !== undefined) yield entry;
  }
}
