import { appendFileSync, closeSync, openSync, readSync, statSync, truncateSync } from "node:fs";
import { humanBytes } from "../../src/cli/format.ts";
import { logPath } from "./launch.ts";
import type { NodeRecord } from "../record/schema.ts";

/** A program that prints without end would fill the disk. */
const logBytesMax = 64 * 1024 * 1024;
const endBytes = 64 * 1024;
const lineCharsMax = 300;

/** The last 64 KiB that the node has logged. */
export function logEnd({ dataDir }: Pick<NodeRecord, "dataDir">): string {
  const path = logPath(dataDir);
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  const bytes = Buffer.alloc(Math.min(size, endBytes));
  if (size === 0) return "";
  const file = openSync(path, "r");
  readSync(file, bytes, 0, bytes.length, size - bytes.length);
  closeSync(file);
  return bytes.toString();
}

/** What a program says last often explains why it has ended. Empty if it has said nothing. */
export function lastLogLine(node: Pick<NodeRecord, "dataDir">): string {
  return (logEnd(node).trimEnd().split("\n").at(-1) ?? "").slice(0, lineCharsMax);
}

/** Removes all but the end of a log of more than 64 MiB. Programs append to it, so they go on writing after that. */
export function limitLog(node: Pick<NodeRecord, "dataDir">): void {
  const path = logPath(node.dataDir);
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  if (size <= logBytesMax) return;
  const end = logEnd(node);
  truncateSync(path);
  appendFileSync(
    path,
    `coterie: ${humanBytes(size)} were logged, and only the end is kept:\n${end}`,
  );
}
