import type { Log } from "../../core/ports.ts";

/** Each key describes one present fact in full, and its function gives the fields of the log record. */
export type Facts = ReadonlyMap<string, () => Record<string, string>>;

/** Returns a function that logs the facts which are new since its last call, whichever member has caused them. */
export function changeLogger(log: Log, message: string, read: () => Facts): () => void {
  let known = read();
  return () => {
    const facts = read();
    for (const [key, fieldsOf] of facts) if (!known.has(key)) log.info(message, fieldsOf());
    known = facts;
  };
}
