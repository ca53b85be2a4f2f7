/** Finds the mounts on which the modes of files do not say who can read them. */
import fs from "node:fs";
import { unlessFailing } from "../../files.ts";
import { isLinux, isMacOs } from "../os.ts";

/** `user`: only the user who mounted it can enter it. `everyone`: each user counts as the owner of each file. */
type MountAccess = "user" | "everyone" | undefined;

/** Takes a real path. Undefined where the modes decide. */
export function mountAccess(path: string): MountAccess {
  if (isLinux) {
    const table = unlessFailing(() => fs.readFileSync("/proc/self/mounts", "utf8"));
    return linuxAccess(table ?? "", path);
  }
  if (!isMacOs) return undefined;
  const { spawnSync } = process.getBuiltinModule("node:child_process"); // Most commands never need it.
  const { stdout } = spawnSync("/sbin/mount", { encoding: "utf8", timeout: 5_000 });
  return macOsAccess(stdout ?? "", path);
}

/** Reads the format of fstab(5). The options are those of mount.fuse(8) and mount.cifs(8). */
export function linuxAccess(table: string, path: string): MountAccess {
  const mounts = Array.from(table.matchAll(/^\S+ (\S+) \S+ (\S+)/gm), ([, at, options]) => ({
    at: at!.replaceAll(/\\(\d{3})/g, (_, code: string) =>
      String.fromCodePoint(Number(`0o${code}`)),
    ),
    options: options!.split(","),
  }));
  const options = optionsAt(mounts, path);
  if (options.includes("noperm") && !options.includes("multiuser")) return "everyone";
  const isFuse = options.some((option) => option.startsWith("user_id="));
  return isFuse && !options.includes("allow_other") ? "user" : undefined;
}

/** Reads the output of mount(8). `noowners` is the default for external disks. */
export function macOsAccess(table: string, path: string): MountAccess {
  const mounts = Array.from(table.matchAll(/ on (\/.*) \(([^()]*)\)$/gm), ([, at, options]) => ({
    at: at!,
    options: options!.split(", "),
  }));
  return optionsAt(mounts, path).includes("noowners") ? "everyone" : undefined;
}

type Mount = { readonly at: string; readonly options: readonly string[] };

/** Of several mounts at one point, the last hides the others. */
function optionsAt(mounts: readonly Mount[], path: string): readonly string[] {
  const around = mounts.filter(({ at }) => `${path}/`.startsWith(at === "/" ? at : `${at}/`));
  return around.toSorted((a, b) => a.at.length - b.at.length).at(-1)?.options ?? [];
}
