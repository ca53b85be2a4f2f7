/**
 * On Linux, all watches of a process share one queue, and Node does not report its overflow. So a flood in one folder can cost another
 * its notifications. A full queue is read in one turn of the event loop, which gives it away.
 */
import fs from "node:fs";
import { unlessFailing } from "../files.ts";

const defaultQueueLength = 16_384;
const listeners = new Set<() => void>();
let queueLength: number | undefined;
let inThisTurn = 0;

/** Returns a function that unsubscribes. */
export function onOverflow(listener: () => void): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** Half the queue counts as an overflow, since Node drops the notifications of watches that have ended. */
export function countNotification(): void {
  const setting = (): string => fs.readFileSync("/proc/sys/fs/inotify/max_queued_events", "utf8");
  queueLength ??= Number(unlessFailing(setting) ?? defaultQueueLength);
  if (inThisTurn++ === 0) setImmediate(() => (inThisTurn = 0));
  if (inThisTurn === Math.ceil(queueLength / 2)) for (const listener of listeners) listener();
}
