import { join } from "node:path";
import type { DiskMeter } from "../../host/disk-meter.ts";
import { historyDirectory } from "./disk/folder-disk.ts";
import { tempDirectory } from "./disk/hard-links.ts";
import type { FolderSpace } from "./schema.ts";

/** Measures what a folder keeps in its directory besides the user's files. */
export async function measureOwnSpace(meter: DiskMeter, directory: string): Promise<FolderSpace> {
  return {
    historyBytes: await meter.measure(join(directory, historyDirectory)),
    temporaryBytes: await meter.measure(join(directory, tempDirectory)),
  };
}
