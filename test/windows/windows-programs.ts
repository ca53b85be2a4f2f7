/** Windows' programs for the tests under Wine. Run as a program, it downloads them, so that the tests need no registry. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { downloadPackage, type PinnedPackage } from "../../scripts/npm.ts";
import { nodePackages } from "../../scripts/package/node-packages.ts";
import { root } from "../../harness/daemon-process.ts";

const pinned = nodePackages["win32-x64"]!;
const name = "@rolldown/binding-win32-x64-msvc";
const { packages } = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8"));
const rolldown: PinnedPackage = { name, ...packages[`node_modules/${name}`] };

const downloads = join(root, ".releases");
export const pinnedNode = join(downloads, `windows-node-${pinned.version}`, "node.exe");
export const rolldownBinding = join(
  downloads,
  `windows-rolldown-${rolldown.version}`,
  "rolldown.node",
);
const libarchive = join(downloads, "windows-libarchive");
export const tar = join(libarchive, "Library", "bin", "tar.exe");

function download(wanted: PinnedPackage, file: string, target: string): void {
  if (existsSync(target)) return;
  mkdirSync(dirname(target), { recursive: true });
  const unpacked = downloadPackage(wanted, dirname(target));
  renameSync(join(unpacked, file), target);
  rmSync(dirname(unpacked), { recursive: true });
}

/** Windows comes with the tar of libarchive, and Wine with none. */
function downloadTar(): void {
  if (existsSync(tar)) return;
  const source = ["--platform", "win-64", "--channel", "conda-forge", "libarchive"];
  execFileSync("micromamba", ["create", "-y", "-p", libarchive, ...source]);
  renameSync(join(dirname(tar), "bsdtar.exe"), tar);
}

if (import.meta.main) download(pinned, "bin/node.exe", pinnedNode);
if (import.meta.main && process.argv.includes("--main")) {
  download(rolldown, "rolldown-binding.win32-x64-msvc.node", rolldownBinding);
  downloadTar();
}
