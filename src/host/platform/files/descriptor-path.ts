import { fstatSync, readlinkSync } from "node:fs";
import { isLinux, isMacOs } from "../os.ts";

/** The path of the regular file that this process has open, as after `> FILE`. Undefined for pipes and terminals, and on Windows. */
export async function descriptorPath(fd: number): Promise<string | undefined> {
  try {
    if (!fstatSync(fd).isFile()) return undefined;
    if (isLinux) return readlinkSync(`/proc/self/fd/${fd}`);
    return isMacOs ? await askLsof(fd) : undefined;
  } catch {
    return undefined; // There may be no `/proc`, and no `lsof`.
  }
}

/** `lsof` escapes the bytes that its locale cannot print. */
export async function askLsof(fd: number): Promise<string | undefined> {
  const { askSystem } = await import("../system-programs.ts");
  const answer = await askSystem(["lsof", "-a", "-p", `${process.pid}`, "-d", `${fd}`, "-Fn"]);
  return /^n(\/.*)$/m
    .exec(answer)?.[1]
    ?.replaceAll(/(?:\\x[\da-f]{2})+/g, (run) =>
      Buffer.from(run.replaceAll("\\x", ""), "hex").toString(),
    );
}
