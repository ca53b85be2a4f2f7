/** Copies of the built program that differ in what versions differ in. */
import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./daemon-process.ts";

type Difference = {
  readonly version: string;
  /** Of the sync protocol. */
  readonly protocol?: string;
  /** Of the store. */
  readonly schema?: number;
};

/** Installs the program into a folder, over another version if there is one. Returns the script to run. */
export function installCopy(folder: string, { version, protocol, schema }: Difference): string {
  for (const name of ["bin", "dist", "package.json"]) {
    cpSync(join(root, name), join(folder, name), { recursive: true });
  }
  if (!readdirSync(folder).includes("node_modules")) {
    symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  }
  replace(folder, "package.json", /(?<="version": ")[^"]+/g, version);
  const bundle = readdirSync(join(folder, "dist")).filter((name) => name.endsWith(".js"));
  const fileWith = (text: string): string => {
    const isIt = (name: string): boolean =>
      readFileSync(join(folder, "dist", name), "utf8").includes(text);
    return join("dist", bundle.find(isIt) ?? "");
  };
  if (protocol !== undefined) {
    replace(folder, fileWith("/coterie/sync/"), /(?<=\/coterie\/sync\/)\d[\d.]+/g, protocol);
  }
  if (schema !== undefined) {
    replace(folder, fileWith("schemaVersion = "), /(?<=schemaVersion = )\d+/g, String(schema));
  }
  return join(folder, "bin/coterie.js");
}

function replace(folder: string, name: string, place: RegExp, text: string): void {
  const file = join(folder, name);
  const before = readFileSync(file, "utf8");
  if (before.search(place) < 0) throw new Error(`${name} has no ${place.source}`);
  writeFileSync(file, before.replaceAll(place, text));
}
