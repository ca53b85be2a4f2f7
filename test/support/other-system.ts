/**
 * A preload (`node --import`) with which Coterie takes Linux for the system in `FAKED_PLATFORM`. Any use of /proc through `node:fs` fails,
 * and is noted in the file `FAKED_PLATFORM_FAULTS`, since the caller may swallow the error. Paths in `FAKED_PLATFORM_DENIED` fail as
 * they do under macOS's privacy protection.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const { FAKED_PLATFORM: platform, FAKED_PLATFORM_FAULTS: faults = "" } = process.env;
const denied = process.env["FAKED_PLATFORM_DENIED"];
Object.defineProperty(process, "platform", { value: platform });

type Call = (...args: unknown[]) => unknown;
const takesPath =
  /^(?:access|createReadStream|exists|l?stat|statfs|open|opendir|read(?:dir|File|link))(?:Sync)?$/;

for (const calls of [fs, fs.promises] as unknown as Record<string, Call>[]) {
  for (const name of Object.keys(calls).filter((each) => takesPath.test(each))) {
    calls[name] = new Proxy(calls[name]!, {
      apply(call, self, args: unknown[]) {
        const path = String(args[0]);
        if (denied && path.startsWith(denied))
          throw Object.assign(new Error("EPERM: operation not permitted"), { code: "EPERM" });
        if (!/^\/proc(?:\/|$)/.test(path)) return Reflect.apply(call, self, args);
        fs.appendFileSync(faults, `${name} ${path}\n`);
        throw Object.assign(new Error(`there is no ${path} on ${platform}`), { code: "ENOENT" });
      },
    });
  }
}
syncBuiltinESMExports();
