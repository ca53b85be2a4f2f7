/**
 * Assembles a folder from which Coterie runs on a machine without Node:
 *
 *     bin/coterie       launcher, a shell script
 *     libexec/node      Node
 *     libexec/coterie   the program, which needs the folders below beside it
 *     dist/             its bundle
 *     node_modules/     lmdb, the only package outside the bundle, and what it depends on
 *     licences.txt      of everything that is included
 *     sbom.cdx.json     the same packages, for scanners
 */
import { chmodSync, copyFileSync, cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { downloadPackage, type PinnedPackage } from "../../bin/npm.js";
import { nodePackages } from "../../bin/pinned-node.js";
import { licencesOf } from "../licences.ts";
import { type Component, componentOf, sbomFile, sbomOf } from "../sbom.ts";
import type { Platform } from "./platforms.ts";

type Manifest = {
  readonly name: string;
  readonly version: string;
  readonly dependencies?: Readonly<Record<string, string>>;
};

const readJson = (file: string): unknown => JSON.parse(readFileSync(file, "utf8"));

/** Creates `folder`. `temporary` is a folder for downloads. */
export function assembleStandalone(
  root: string,
  { name: platform }: Platform,
  folder: string,
  temporary: string,
): void {
  const runtime = downloadPackage(nodePackages[platform]!, temporary);
  const library = downloadPackage(lockedPackage(root, `@lmdb/lmdb-${platform}`), temporary);
  const dependencies = dependenciesOf(root, "lmdb");

  for (const name of ["bin", "libexec"]) mkdirSync(join(folder, name), { recursive: true });
  installProgram(join(root, "packaging/launcher.sh"), join(folder, "bin/coterie"));
  installProgram(join(runtime, "bin/node"), join(folder, "libexec/node"));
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
  for (const name of dependencies) copyPackage(packagePath(root, name), packagePath(folder, name));
  copyPackage(library, packagePath(folder, `@lmdb/lmdb-${platform}`));

  const outsideBundle = [...dependencies.map((name) => packagePath(root, name)), library, runtime];
  const bundled = readFileSync(join(root, "dist/licences.txt"), "utf8");
  writeFileSync(join(folder, "licences.txt"), `${bundled}\n${licencesOf(outsideBundle)}`);
  const { components } = readJson(join(root, "dist", sbomFile)) as { components: Component[] };
  writeFileSync(
    join(folder, sbomFile),
    sbomOf(root, [...components, ...outsideBundle.map(componentOf)]),
  );
}

function installProgram(from: string, to: string): void {
  copyFileSync(from, to);
  chmodSync(to, 0o755);
}

const packagePath = (root: string, name: string): string => join(root, "node_modules", name);

/** The names of the package and of all that it depends on, without optional packages. Sorted. */
function dependenciesOf(root: string, name: string): string[] {
  const found = new Set<string>();
  const visit = (each: string): void => {
    if (found.has(each)) return;
    found.add(each);
    const manifest = readJson(join(packagePath(root, each), "package.json")) as Manifest;
    Object.keys(manifest.dependencies ?? {}).forEach(visit);
  };
  visit(name);
  return [...found].toSorted();
}

function lockedPackage(root: string, name: string): PinnedPackage {
  const lock = readJson(join(root, "package-lock.json")) as {
    packages: Record<string, Omit<PinnedPackage, "name">>;
  };
  const locked = lock.packages[`node_modules/${name}`];
  if (locked === undefined) throw new Error(`${name} is not in package-lock.json`);
  return { name, version: locked.version, integrity: locked.integrity };
}

/** Sources, types and builds for other versions of Node and other C libraries. */
const unneeded =
  /\/(?:src|dependencies|node_modules|test|tests|tools|benchmark\.js)$|\.(?:md|map|[cm]?ts|gypi?|gyp|cc?|cpp|h)$|\.abi\d+\.|\.musl\.|\.min\.js$/;

function copyPackage(from: string, to: string): void {
  cpSync(from, to, {
    recursive: true,
    filter: (path) => !unneeded.test(path.slice(from.length)),
  });
}
