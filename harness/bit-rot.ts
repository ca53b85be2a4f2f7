import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { databaseFile } from "../src/host/store/database.ts";
import { writeStopRecord } from "../src/host/store/clean-stop.ts";
import { checkStore } from "../src/host/store/store-folder.ts";

/** Damages the database of a closed, large store and keeps its seal valid, as a disk does that changes no file times. */
export function rot(folder: string, damage: (bytes: Buffer) => unknown): void {
  const verification = checkStore(folder)!;
  const file = join(folder, databaseFile);
  const bytes = readFileSync(file);
  damage(bytes);
  writeFileSync(file, bytes);
  writeStopRecord(folder, verification);
}
