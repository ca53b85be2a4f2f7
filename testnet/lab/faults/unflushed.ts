/**
 * Finds the parts of files that have never reached the disk. `filefrag` of e2fsprogs prints the
 * extent map (FIEMAP), where they are `delalloc` (no blocks yet) or `unwritten` (reserved blocks).
 */
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { errnoOf } from "../../../src/host/files.ts";
import { powerFailureRefusal } from "../../../src/host/platform/refusals.ts";
import { askSystem, askSystemNow } from "../../../src/host/platform/system-programs.ts";

/** A range of bytes, without `end`. It may reach beyond the end of its file. */
export type Extent = {
  readonly start: number;
  readonly end: number;
  readonly state: "flushed" | "delalloc" | "unwritten";
};

/** Offsets are in bytes. The option -s must never be added, since it flushes. */
const filefrag = ["filefrag", "-v", "-b1"] as const;
const filesPerCall = 200;
const answerMs = 60_000;

/** The extents of each file, in ascending order. The paths must be absolute. */
export async function readExtents(paths: readonly string[]): Promise<Map<string, Extent[]>> {
  const extents = new Map<string, Extent[]>();
  for (let at = 0; at < paths.length; at += filesPerCall) {
    const batch = paths.slice(at, at + filesPerCall);
    const output = await askSystem([...filefrag, ...batch], answerMs);
    for (const path of batch) extents.set(path, parseExtents(output, path));
  }
  return extents;
}

function parseExtents(output: string, path: string): Extent[] {
  const heading = `File size of ${path} is `;
  const end = output.indexOf(`\n${path}: `);
  const start = output.lastIndexOf(heading, end);
  if (start < 0 || end < 0) throw new Error(`filefrag printed no extents for ${path}`);
  const rows = output.slice(start + heading.length, end).matchAll(/^ *\d+: *(\d+)\.\. *(\d+):.*/gm);
  return [...rows].map(([row, first, last]) => ({
    start: Number(first),
    end: Number(last) + 1,
    state: (["unwritten", "delalloc"] as const).find((flag) => row.includes(flag)) ?? "flushed",
  }));
}

/** Another process may flush the whole disk during a probe. */
const probesMax = 3;
const probeBytes = 16_384;

/** Why power failures cannot be simulated in this folder; undefined if they can. */
export function powerObstacle(folder: string): string | undefined {
  if (powerFailureRefusal !== undefined) return powerFailureRefusal;
  try {
    askSystemNow(["filefrag", "-V"]);
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return "filefrag (package e2fsprogs) is not installed";
  }
  try {
    for (let probes = 0; probes < probesMax; probes++) if (probe(folder)) return undefined;
  } catch (error) {
    // filefrag exits with an error where there are no extent maps, as on tmpfs
    const errno = errnoOf(error);
    if (errno !== undefined) return `${folder} cannot be tested (${errno})`;
  }
  return `the file system of ${folder} does not tell which data has not reached the disk`;
}

/** True if new data looks unflushed, and flushed data does not. */
function probe(folder: string): boolean {
  using own = mkdtempDisposableSync(join(folder, "coterie-power-"));
  const path = join(own.path, "probe");
  const looksFlushed = (options: { flag: string; flush: boolean }): boolean => {
    writeFileSync(path, Buffer.alloc(probeBytes, 1), options);
    const extents = parseExtents(askSystemNow([...filefrag, path]), path);
    return extents.every(({ start, state }) => state === "flushed" || start >= probeBytes);
  };
  return (
    !looksFlushed({ flag: "wx", flush: false }) &&
    looksFlushed({ flag: "r+", flush: true }) &&
    // With copy-on-write, an overwrite looks new, and dropping it would destroy flushed data.
    looksFlushed({ flag: "r+", flush: false })
  );
}
