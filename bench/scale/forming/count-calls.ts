/**
 * Loaded into a daemon of any release with `--import`. It counts the signatures that the daemon verifies and the flushes of its journal,
 * and logs both on SIGUSR2.
 */
import crypto from "node:crypto";
import fs from "node:fs";

const fields: Record<string, number> = {};

function countCalls(name: string, owner: object, method: string): void {
  const original = Reflect.get(owner, method) as (...words: unknown[]) => unknown;
  fields[name] = 0;
  Reflect.set(owner, method, (...words: unknown[]) => {
    fields[name]!++;
    return original(...words);
  });
}

countCalls("signatures verified", crypto, "verify");
countCalls("flushes", fs, "fdatasync");
process.on("SIGUSR2", () => {
  process.stderr.write(`${JSON.stringify({ time: Date.now(), message: "calls", fields })}\n`);
});
