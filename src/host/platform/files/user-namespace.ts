import { readFileSync } from "node:fs";
import { unlessFailing } from "../../files.ts";
import { isLinux } from "../os.ts";

/** The id that stands for every group that this process's user namespace does not map, if any. */
export function overflowGid(): number | undefined {
  if (!isLinux) return undefined;
  const map = unlessFailing(() => readFileSync("/proc/self/gid_map", "utf8"));
  if (map === undefined || /\s4294967295\s*$/.test(map)) return undefined;
  const gid = Number(
    unlessFailing(() => readFileSync("/proc/sys/kernel/overflowgid", "utf8")) ?? 65_534,
  );
  // A container may really run as that group.
  return gid === process.getegid?.() ? undefined : gid;
}
