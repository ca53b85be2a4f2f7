/**
 * Fails if Node has a security release that a pin lacks, or that `doctor` does not know. It needs no installed packages.
 *
 *     node scripts/node-advisories.ts index.json    # a copy of https://nodejs.org/dist/index.json
 */
import { readFileSync } from "node:fs";
import { isOlderNode, majorOf, securityReleases } from "../src/host/platform/runtime.ts";
import { nodePackages } from "./package/node-packages.ts";

type Release = { readonly version: string; readonly security: boolean };

const [file] = process.argv.slice(2);
if (file === undefined) throw new Error("usage: node scripts/node-advisories.ts index.json");
const published = (JSON.parse(readFileSync(file, "utf8")) as Release[])
  .filter(({ security }) => security)
  .map(({ version }) => version.replace(/^v/, ""));

/** Prints which security releases the version lacks, and returns whether it has them all. */
function report(subject: string, version: string): boolean {
  const ofLine = published.filter((release) => majorOf(release) === majorOf(version));
  if (ofLine.length === 0)
    throw new Error(`${file} has no security release of Node ${majorOf(version)}`);
  const missing = ofLine.filter((release) => isOlderNode(version, release));
  console.log(`${subject}: ${version} lacks ${missing.join(", ") || "no security release"}`);
  return missing.length === 0;
}

for (const [platform, { version }] of Object.entries(nodePackages)) {
  if (!report(`scripts/package/node-packages.ts, ${platform}`, version)) process.exitCode = 1;
}
for (const version of securityReleases) {
  if (!report("src/host/platform/runtime.ts", version)) process.exitCode = 1;
}
