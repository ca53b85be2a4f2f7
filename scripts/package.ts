/**
 * Makes the files that users install, in `release/` or the folder of `--out`: the npm package, an archive with Node for each
 * platform, Debian packages, and their checksums. The same commit gives the same bytes.
 *
 *     npm run package                    # for linux-x64, linux-arm64 and win32-x64
 *     npm run package -- linux-x64 linux-arm64 darwin-arm64
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { archiveFolder, checksumLine, zipFolder } from "./package/archive.ts";
import { buildDebianPackage } from "./package/debian.ts";
import { type Platform, platforms } from "./package/platforms.ts";
import { assembleStandalone } from "./package/standalone.ts";
import { parseFlags, refuse } from "./flags.ts";

const root = join(import.meta.dirname, "..");
const { values, positionals } = parseFlags({
  help: `usage: npm run package -- [--out FOLDER] [${platforms.map(({ name }) => name).join(" | ")}]...`,
  options: { out: { type: "string", default: join(root, "release") } },
  allowPositionals: true,
});
const release = resolve(values.out);
const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
  version: string;
};

function chosenPlatforms(): readonly Platform[] {
  const names = positionals.length > 0 ? positionals : ["linux-x64", "linux-arm64", "win32-x64"];
  return names.map((name) => {
    const platform = platforms.find((each) => each.name === name);
    if (platform !== undefined) return platform;
    const known = platforms.map((each) => each.name).join(", ");
    return refuse(`no platform ${name}; there are ${known}`);
  });
}

function packForNpm(): string {
  console.error("npm: packing");
  const words = ["pack", "--ignore-scripts", "--pack-destination", release];
  execFileSync("npm", words, { cwd: root, stdio: "ignore" });
  return join(release, `coterie-${version}.tgz`);
}

/** Returns the files that it has written. */
async function packForPlatform(platform: Platform, temporary: string): Promise<string[]> {
  const name = `coterie-${version}-${platform.name}`;
  const folder = join(temporary, name);
  console.error(`${platform.name}: fetching Node`);
  assembleStandalone(root, platform, folder, temporary);
  const archive = join(release, `${name}.${platform.isWindows ? "zip" : "tar.gz"}`);
  console.error(`${platform.name}: writing ${basename(archive)}`);
  (platform.isWindows ? zipFolder : archiveFolder)(folder, archive);
  const debian = await buildDebianPackage({ root, folder, version, platform, release, temporary });
  return debian === undefined ? [archive] : [archive, debian];
}

const chosen = chosenPlatforms();
const temporary = mkdtempSync(join(tmpdir(), "coterie-package-"));
try {
  mkdirSync(release, { recursive: true });
  const files = [packForNpm()];
  for (const platform of chosen) files.push(...(await packForPlatform(platform, temporary)));
  writeFileSync(join(release, "SHA256SUMS"), files.map(checksumLine).join(""));
  for (const file of files) {
    console.log(`${(statSync(file).size / 1e6).toFixed(1).padStart(6)} MB  ${basename(file)}`);
  }
} finally {
  rmSync(temporary, { recursive: true, force: true });
}
