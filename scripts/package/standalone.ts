/**
 * Assembles a folder from which Coterie runs on a machine without Node:
 *
 *     bin/coterie       launcher, a shell script (Windows: coterie.cmd)
 *     libexec/node      Node (Windows: node.exe)
 *     libexec/coterie   the program, which needs the folders below beside it
 *     dist/             its bundle
 *     licences.txt      of everything that is included
 *     sbom.cdx.json     the same packages, for scanners
 */
import { chmodSync, copyFileSync, cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { licencesOf } from "../licences.ts";
import { downloadPackage } from "../npm.ts";
import { type Component, componentOf, sbomFile, sbomOf } from "../sbom.ts";
import { nodePackages } from "./node-packages.ts";
import type { Platform } from "./platforms.ts";

/** `%~dp0` is the folder of the batch file. */
const windowsLauncher = '@"%~dp0..\\libexec\\node.exe" "%~dp0..\\libexec\\coterie" %*\r\n';

const readJson = (file: string): unknown => JSON.parse(readFileSync(file, "utf8"));

/** Creates `folder`. `temporary` is a folder for downloads. */
export function assembleStandalone(
  root: string,
  { name: platform, isWindows }: Platform,
  folder: string,
  temporary: string,
): void {
  const runtime = downloadPackage(nodePackages[platform]!, temporary);
  if (isWindows) {
    // its package lacks Node's notices, which are the same for all platforms
    const forLinux = downloadPackage(nodePackages["linux-x64"]!, temporary);
    copyFileSync(join(forLinux, "LICENSE"), join(runtime, "LICENSE"));
  }

  for (const name of ["bin", "libexec"]) mkdirSync(join(folder, name), { recursive: true });
  if (isWindows) writeFileSync(join(folder, "bin/coterie.cmd"), windowsLauncher);
  else installProgram(join(root, "packaging/launcher.sh"), join(folder, "bin/coterie"));
  const node = isWindows ? "node.exe" : "node";
  installProgram(join(runtime, "bin", node), join(folder, "libexec", node));
  installProgram(join(root, "bin/coterie.js"), join(folder, "libexec/coterie"));
  for (const name of ["package.json", "README.md", "CHANGELOG.md", "LICENSE-APACHE", "LICENSE-MIT"])
    copyFileSync(join(root, name), join(folder, name));

  const leftOut = ["compiled", "types", "licences.txt", sbomFile].map((name) =>
    join(root, "dist", name),
  );
  cpSync(join(root, "dist"), join(folder, "dist"), {
    recursive: true,
    filter: (path) => !leftOut.includes(path),
  });

  const bundled = readFileSync(join(root, "dist/licences.txt"), "utf8");
  writeFileSync(join(folder, "licences.txt"), `${bundled}\n${licencesOf([runtime])}`);
  const { components } = readJson(join(root, "dist", sbomFile)) as { components: Component[] };
  writeFileSync(join(folder, sbomFile), sbomOf(root, [...components, componentOf(runtime)]));
}

function installProgram(from: string, to: string): void {
  copyFileSync(from, to);
  chmodSync(to, 0o755);
}
