/**
 * Simulates a power failure on nodes whose processes are gone, by dropping the data that never
 * reached the disk. A real one can lose more: here overwrites, appends within a flushed block, and
 * changes to directories all survive.
 */
import { lstatSync, readdirSync, realpathSync, type Stats } from "node:fs";
import { chmod, type FileHandle, open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { escapeText, plural } from "../../../src/cli/format.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { logPath } from "../processes/launch.ts";
import { nodeDir, programDir, workloadDir } from "../record/testnet.ts";
import { type Extent, powerObstacle, readExtents } from "./unflushed.ts";
import { killedPidsFile } from "./zombies.ts";

export type PowerLoss = { readonly node: number; readonly path: string; readonly bytes: number };

type NodeFile = { readonly node: number; readonly path: string; readonly stats: Stats };
export type MappedFile = NodeFile & { readonly extents: readonly Extent[] };

/** Throws `REFUSED` if power failures cannot be simulated in this folder. */
export function checkPower(folder: string): void {
  const obstacle = powerObstacle(folder);
  if (obstacle === undefined) return;
  throw new CoterieError("REFUSED", `cannot simulate a power failure: ${obstacle}`, {
    hint: "it needs Linux, filefrag, and a testnet on ext4 (see --dir, or TMPDIR); kill and --faults outage work everywhere",
  });
}

/** The usual temporary folder, or /var/tmp if power failures work only there: /tmp is often tmpfs. */
export function tmpdirForPower(): string {
  const usual = realpathSync(tmpdir());
  return [usual, "/var/tmp"].find((folder) => powerObstacle(folder) === undefined) ?? usual;
}

/**
 * Call it while the nodes' processes are suspended, before they are killed: ext4 flushes a file
 * that was once truncated when it is closed, for which a power failure leaves no time.
 */
export async function mapFiles(dir: string, nodes: readonly number[]): Promise<MappedFile[]> {
  const files = nodes.flatMap((node) => filesOf(dir, node));
  const extents = await readExtents(files.map(({ path }) => path));
  return files.map((file) => ({ ...file, extents: extents.get(file.path) ?? [] }));
}

/** Resolves with the files that lost something. */
export async function dropUnflushed(files: readonly MappedFile[]): Promise<PowerLoss[]> {
  const losses: PowerLoss[] = [];
  for (const file of files) {
    const bytes = await dropExtents(file);
    if (bytes > 0) losses.push({ node: file.node, path: file.path, bytes });
  }
  return losses;
}

export const noLossText = "the power failure found no unflushed data";
const shownFilesMax = 10;

/** A summary, and the files that lost the most. */
export function lossLines(dir: string, losses: readonly PowerLoss[]): string[] {
  if (losses.length === 0) return [noLossText];
  const total = losses.reduce((sum, { bytes }) => sum + bytes, 0);
  const shown = losses.toSorted((a, b) => b.bytes - a.bytes).slice(0, shownFilesMax);
  return [
    `the power failure dropped ${plural(total, "byte")} from ${plural(losses.length, "file")}`,
    ...shown.map(
      ({ path, bytes }) => `  ${escapeText(relative(dir, path))}: ${plural(bytes, "byte")}`,
    ),
  ];
}

/** The testnet itself writes these into a node's data directory. */
const testnetFiles = [
  "config.toml",
  "hosts",
  killedPidsFile,
  "start-faults.json",
  "program-exit",
  "clock-offset",
  "libfaketime.so",
];

/** Each regular file once, except those with a hard link from outside the node. */
function filesOf(dir: string, node: number): NodeFile[] {
  const dataDir = nodeDir(dir, node);
  const spared = new Set([logPath(dataDir), ...testnetFiles.map((name) => join(dataDir, name))]);
  const walk = (path: string): NodeFile[] => {
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats?.isDirectory()) return readdirSync(path).flatMap((name) => walk(join(path, name)));
    return stats?.isFile() && stats.size > 0 && !spared.has(path) ? [{ node, path, stats }] : [];
  };
  const files = [dataDir, programDir(dir, node), workloadDir(dir, node)].flatMap(walk);
  const inodes = Map.groupBy(files, ({ stats }) => stats.ino);
  return [...inodes.values()].flatMap((links) =>
    links.slice(0, 1).filter(({ stats }) => stats.nlink === links.length),
  );
}

/** Cuts off what was appended, and zeroes the other unflushed ranges. Resolves with the bytes lost. */
async function dropExtents({ path, stats, extents }: MappedFile): Promise<number> {
  const unflushed = extents.filter(({ state }) => state !== "flushed");
  if (unflushed.length === 0) return 0;
  await chmod(path, stats.mode | 0o600); // programs make finished files read-only
  await using file = await open(path, "r+");
  await file.chmod(stats.mode);
  const size = sizeOnDisk(stats.size, extents);
  if (size < stats.size) await file.truncate(size);
  let bytes = stats.size - size;
  for (const { start, end } of unflushed) bytes += await zero(file, start, Math.min(end, size));
  return bytes;
}

/** A file with holes keeps its size, which the program may have set and flushed beforehand. */
function sizeOnDisk(size: number, extents: readonly Extent[]): number {
  const mappedBytes = extents.reduce((sum, { start, end }) => sum + end - start, 0);
  if (mappedBytes < size) return size;
  return Math.min(size, extents.findLast(({ state }) => state !== "delalloc")?.end ?? 0);
}

const chunkBytes = 2 ** 20;

/** Resolves with the number of bytes changed. Reserved space that was never used is no loss. */
async function zero(file: FileHandle, start: number, end: number): Promise<number> {
  const zeros = Buffer.alloc(chunkBytes);
  const buffer = Buffer.alloc(chunkBytes);
  let changed = 0;
  for (let at = start; at < end; at += chunkBytes) {
    const { bytesRead } = await file.read(buffer, 0, Math.min(chunkBytes, end - at), at);
    const chunk = buffer.subarray(0, bytesRead);
    if (chunk.equals(zeros.subarray(0, bytesRead))) continue;
    changed += chunk.reduce((count, byte) => count + Math.sign(byte), 0);
    await file.write(zeros, 0, chunk.findLastIndex((byte) => byte !== 0) + 1, at);
  }
  return changed;
}
