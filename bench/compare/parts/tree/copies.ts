/** Copies of a real tree. */
import { execFile, execFileSync } from "node:child_process";
import fs from "node:fs";
import { dirname, join, relative } from "node:path";
import { promisify } from "node:util";
import { crc32 } from "node:zlib";

const ownDirectories = [".coterie", ".stfolder", ".git"];

/** Returns the paths of its regular files, without those of Coterie and Syncthing. */
export function filesOf(tree: string): string[] {
  return fs
    .readdirSync(tree, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(tree, join(parentPath, name)))
    .filter((path) => !ownDirectories.some((own) => path.startsWith(`${own}/`)));
}

/** Returns the files of one directory in `oneIn`, so that the part has the shape of the whole. */
export function partOf(tree: string, oneIn: number): string[] {
  return filesOf(tree).filter((path) => crc32(dirname(path)) % oneIn === 0);
}

/** Copies that part with the files' times, and returns their paths. */
export function copyTree(tree: string, to: string, oneIn: number): string[] {
  const paths = partOf(tree, oneIn);
  fs.mkdirSync(to);
  const copy = ["-0", "cp", "--parents", "--preserve=timestamps", "-t", to, "--"];
  execFileSync("xargs", copy, { cwd: tree, input: paths.join("\0") });
  execFileSync("sync");
  return paths;
}

export async function requireEqualTrees(one: string, other: string): Promise<void> {
  const excluded = ownDirectories.flatMap((own) => ["-x", own]);
  await promisify(execFile)("diff", ["-rq", "--no-dereference", ...excluded, one, other]);
}
