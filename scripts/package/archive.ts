/** Writes reproducible archives: entries are sorted, and belong to root, with the same time everywhere. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, join, sep } from "node:path";
import { zipSync } from "fflate";
import { isMacOs } from "../../src/host/platform/os.ts";

/** The time that npm gives to files in its packages, in seconds: 1985-10-26. */
export const fileTime = 499_162_500;

/** Packs the folder, with its name, into a .tar.gz file. Needs GNU tar. */
export function archiveFolder(folder: string, file: string): void {
  const owner = ["--owner=0", "--group=0", "--numeric-owner", "--mode=u=rwX,go=rX"];
  const order = ["--format=ustar", "--sort=name", `--mtime=@${fileTime}`];
  const compression = ["--use-compress-program", "gzip -n"]; // without name and time
  const from = ["-C", dirname(folder), basename(folder)];
  execFileSync(isMacOs ? "gtar" : "tar", [
    "-cf",
    file,
    ...owner,
    ...order,
    ...compression,
    ...from,
  ]);
}

/** Packs the files of the folder, with its name, into a .zip file. */
export function zipFolder(folder: string, file: string): void {
  const entries = readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((path) => statSync(join(folder, path)).isFile())
    .map((path) => path.replaceAll(sep, "/"))
    .toSorted()
    .map((path) => [`${basename(folder)}/${path}`, readFileSync(join(folder, path))] as const);
  // a zip file has local times, so this one is the same in every time zone
  const mtime = new Date(fileTime * 1_000).toISOString().replace("Z", "");
  writeFileSync(file, zipSync(Object.fromEntries(entries), { mtime }));
}

/** A line for `sha256sum --check`. */
export function checksumLine(file: string): string {
  const sum = createHash("sha256").update(readFileSync(file)).digest("hex");
  return `${sum}  ${basename(file)}\n`;
}
