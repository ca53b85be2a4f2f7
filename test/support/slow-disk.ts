/**
 * A preload (`node --import`) for a disk whose file times prove nothing, as on macOS and Windows.
 * While the file `SLOW_DISK_SWITCH` exists, the disk reads 8 MiB a second.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const { SLOW_DISK_SWITCH: switchFile = "" } = process.env;
const bytesPerMs = (8 * 2 ** 20) / 1_000;
const never = new Int32Array(new SharedArrayBuffer(4));

fs.statfsSync = new Proxy(fs.statfsSync, {
  apply: (call, self, args) => Object.assign(Reflect.apply(call, self, args), { type: 0 }),
});
fs.readSync = new Proxy(fs.readSync, {
  apply(call, self, args) {
    const bytes: number = Reflect.apply(call, self, args);
    if (fs.existsSync(switchFile)) Atomics.wait(never, 0, 0, bytes / bytesPerMs);
    return bytes;
  },
});
syncBuiltinESMExports();
