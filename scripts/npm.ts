/** Calls the user's npm, which knows their registry, proxy and cache. */
import { execFileSync, execSync } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";

export type PinnedPackage = {
  readonly name: string;
  readonly version: string;
  readonly integrity: string;
};

/**
 * Returns what npm printed; its errors are in the message of the exception. `words` is never a user's text, since it passes through a
 * shell, which Windows needs to start npm.
 */
export function npm(words: string, cwd: string): string {
  const maxBuffer = 64 * 1024 * 1024; // `pack` lists every file
  return execSync(`npm ${words}`, { cwd, encoding: "utf8", stdio: "pipe", maxBuffer });
}

/** Unpacks the package into a new folder in `parent` and returns its path. Throws if its hash differs. */
export function downloadPackage(wanted: PinnedPackage, parent: string): string {
  const folder = mkdtempSync(join(parent, "download-"));
  const id = `${wanted.name}@${wanted.version}`;
  const [packed] = Object.values<{ filename: string; integrity: string }>(
    // an array before npm 12, and an object since
    JSON.parse(npm(`pack --json --prefer-offline --pack-destination . ${id}`, folder)),
  );
  if (packed?.integrity !== wanted.integrity) throw new Error(`${id} has an unexpected hash`);
  execFileSync("tar", ["-xzf", packed.filename], { cwd: folder });
  return join(folder, "package");
}
