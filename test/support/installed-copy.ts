/** Copies of the built program that differ in what versions differ in. */
import { cpSync, globSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../../harness/daemon-process.ts";

type Difference = {
  /** Must not precede the real version, since members infer from it which requests the copy answers. */
  readonly version: string;
  /** Of the sync protocol. */
  readonly protocol?: string;
  /** Of the store. */
  readonly schema?: number;
};

/** Installs the program into a folder, over another version if there is one. Returns the script to run. */
export function installCopy(folder: string, { version, protocol, schema }: Difference): string {
  // The types are most of the files, and the compile cache may belong to root.
  const skipped = ["dist/types", "dist/compiled"].map((name) => join(root, name));
  const filter = (path: string): boolean => !skipped.includes(path);
  for (const name of ["bin", "dist", "package.json"]) {
    cpSync(join(root, name), join(folder, name), { recursive: true, filter });
  }
  if (!readdirSync(folder).includes("node_modules")) {
    symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  }
  replace(folder, ["package.json"], /(?<="version": ")[^"]+/g, version);
  const bundle = globSync("dist/*.js", { cwd: folder });
  if (protocol !== undefined) {
    replace(folder, bundle, /(?<=\/coterie\/sync\/)\d[\d.]+/g, protocol);
  }
  if (schema !== undefined) {
    replace(folder, bundle, /(?<=schemaVersion = )\d+/g, String(schema));
  }
  return join(folder, "bin/coterie.js");
}

function replace(folder: string, names: readonly string[], place: RegExp, text: string): void {
  const files = names
    .map((name) => join(folder, name))
    .filter((file) => readFileSync(file, "utf8").search(place) >= 0);
  if (files.length === 0) throw new Error(`no file has ${place.source}`);
  for (const file of files) writeFileSync(file, readFileSync(file, "utf8").replaceAll(place, text));
}
