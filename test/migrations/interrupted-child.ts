/** Migrates a directory, but is killed or finds the disk full at its nth call of the file system. Prints how many calls it made. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { systemClock } from "../../src/host/system.ts";
import { migrateNode } from "../../src/migrations/index.ts";

const [dataDir = "", how, nth] = process.argv.slice(2);
let calls = 0;
let nowMs = 0;
systemClock.monotonicMs = () => (nowMs += 100); // so that the store skips no check of the disk

function interrupt(module: any, names: readonly string[]): void {
  for (const name of names) {
    const real = module[name];
    module[name] = (...given: unknown[]) => {
      if (++calls !== Number(nth)) return real(...given);
      if (how === "kill") process.kill(process.pid, "SIGKILL");
      throw Object.assign(new Error("no space left on device"), { code: "ENOSPC" });
    };
  }
}

interrupt(fs.promises, ["open", "rename", "rm", "copyFile", "mkdir"]);
interrupt(fs, ["statfsSync", "renameSync"]); // the first precedes each transaction
syncBuiltinESMExports();
await migrateNode(dataDir, () => undefined);
console.log(calls);
