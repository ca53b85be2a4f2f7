import { homedir } from "node:os";
import { isAbsolute, join } from "node:path";
import { isWindows } from "../os.ts";

/** `%LOCALAPPDATA%\coterie` on Windows, which does not roam to other machines; else `$XDG_DATA_HOME/coterie` or `~/.local/share/coterie`. */
export function defaultDataDir(env: Readonly<Record<string, string | undefined>>): string {
  const base = env[isWindows ? "LOCALAPPDATA" : "XDG_DATA_HOME"];
  // the XDG specification says to ignore relative paths
  if (base !== undefined && isAbsolute(base)) return join(base, "coterie");
  return join(homedir(), isWindows ? "AppData/Local" : ".local/share", "coterie");
}
