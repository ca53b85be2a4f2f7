/** Where each system keeps its entries for autostart. `status` looks there without loading the code that manages them. */
import { readdirSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { unlessFailing } from "../../files.ts";
import { type Env, isMacOs, isWindows } from "../os.ts";

export const systemdFolder = (env: Env): string =>
  join(env["XDG_CONFIG_HOME"] || join(homedir(), ".config"), "systemd/user");

export const launchdFolder = (): string => join(homedir(), "Library/LaunchAgents");

export function startupFolder(env: Env): string {
  const appData = env["APPDATA"] || join(homedir(), "AppData/Roaming");
  return join(appData, "Microsoft/Windows/Start Menu/Programs/Startup");
}

/** True if the user has an entry for any data directory. */
export function hasEntries(env: Env): boolean {
  const folderOf = isWindows ? startupFolder : isMacOs ? launchdFolder : systemdFolder;
  const names = unlessFailing(() => readdirSync(folderOf(env))) ?? [];
  return names.some((name) => name.startsWith("coterie"));
}
