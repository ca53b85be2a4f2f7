/**
 * Removes the conditions from the lockfile under which npm would silently omit optional packages that a checkout needs, such as the
 * bundler's binary. Run it after adding or updating a package.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { parseFlags } from "./flags.ts";

type Lockfile = { packages: Record<string, { dev?: true; engines?: unknown }> };

parseFlags({});
const file = new URL("../package-lock.json", import.meta.url);
const lockfile = JSON.parse(readFileSync(file, "utf8")) as Lockfile;
for (const entry of Object.values(lockfile.packages)) {
  if (!entry.dev) continue;
  delete entry.engines; // npm compares it with the user's Node, but the package runs on the pinned one
}
writeFileSync(file, `${JSON.stringify(lockfile, null, 2)}\n`);
