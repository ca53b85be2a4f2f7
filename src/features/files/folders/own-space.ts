import { join } from "node:path";
import { createYielder } from "../../../core/concurrency.ts";
import type { Clock } from "../../../core/ports.ts";
import type { DiskMeter, KnownSizes } from "../../../host/disk/disk-meter.ts";
import { historyDirectory } from "./disk/folder-disk.ts";
import { tempDirectory } from "./disk/hard-links.ts";
import { StatReader } from "./disk/stat-list.ts";
import type { Folder } from "./folder.ts";
import { folderLimits } from "./limits.ts";
import type { FolderSpace } from "./schema.ts";

/** Measures what a folder keeps in its directory besides the user's files. */
export async function measureOwnSpace(meter: DiskMeter, directory: string): Promise<FolderSpace> {
  return {
    historyBytes: await meter.measure(join(directory, historyDirectory)),
    temporaryBytes: await meter.measure(join(directory, tempDirectory)),
  };
}

/** Returns the sizes in the index, unless that may be outdated, or the folder is small enough to measure exactly. */
export function knownSizesOf(folder: Folder, clock: Clock): KnownSizes | undefined {
  const { engine, held } = folder;
  if (held === undefined || engine === undefined || engine.failure || engine.isStuck)
    return undefined;
  const { index } = folder.open();
  if (index.totals.files <= folderLimits.batchPaths) return undefined;
  return async (directory) => {
    const known = await index.stats.read(directory, engine.rules, createYielder(clock));
    const stats = new StatReader(known, "unsettled");
    return (name) => stats.take(name)?.size;
  };
}
