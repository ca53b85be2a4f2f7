/** Installs the packages that the lockfile beside this file pins. They are not dependencies of Coterie. */
import { hash } from "node:crypto";
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { npm } from "../../../scripts/npm.ts";
import { root } from "../../../harness/daemon-process.ts";

/** Returns the path of a module whose `load` imports one of the packages. Only the first call needs the npm registry. */
export function installOrbitDb(): string {
  const lockfile = readFileSync(join(import.meta.dirname, "package-lock.json"));
  const folder = join(root, "bench-inputs", `orbitdb-${hash("sha256", lockfile).slice(0, 8)}`);
  const loader = join(folder, "load.js");
  if (existsSync(loader)) return loader;
  process.stderr.write(`installing OrbitDB in ${folder}\n`);
  mkdirSync(folder, { recursive: true });
  for (const name of ["package.json", "package-lock.json"])
    copyFileSync(join(import.meta.dirname, name), join(folder, name));
  // Helia's peer dependencies would bring in React Native.
  npm("ci --prefix . --ignore-scripts --legacy-peer-deps", folder);
  // The loader comes last, so that an interrupted installation is repeated.
  writeFileSync(loader, "export const load = (name) => import(name);\n");
  return loader;
}
