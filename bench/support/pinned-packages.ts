/** Installs the packages that a benchmark's own lockfile pins. They are not dependencies of Coterie. */
import { hash } from "node:crypto";
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { npm } from "../../scripts/npm.ts";
import { root } from "../../harness/daemon-process.ts";

/** Returns the path of a module whose `load` imports one of the packages. Only the first call needs the npm registry. */
export function installPinned(peer: string, source: string): string {
  const lockfile = readFileSync(join(source, "package-lock.json"));
  const folder = join(root, "bench-inputs", `${peer}-${hash("sha256", lockfile).slice(0, 8)}`);
  const loader = join(folder, "load.js");
  if (existsSync(loader)) return loader;
  process.stderr.write(`installing ${peer} in ${folder}\n`);
  mkdirSync(folder, { recursive: true });
  for (const name of ["package.json", "package-lock.json"])
    copyFileSync(join(source, name), join(folder, name));
  // Helia's peer dependencies would bring in React Native.
  npm("ci --prefix . --ignore-scripts --legacy-peer-deps", folder);
  // The loader comes last, so that an interrupted installation is repeated.
  writeFileSync(loader, "export const load = (name) => import(name);\n");
  return loader;
}
