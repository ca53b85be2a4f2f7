/** Makes a Debian package of a standalone folder. It installs no system service: each user starts a node of their own. */
import { execFileSync, spawnSync } from "node:child_process";
import {
  cpSync,
  globSync,
  mkdirSync,
  statSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { fileTime } from "./archive.ts";
import { packagedUnit } from "./packaged-unit.ts";
import type { Platform } from "./platforms.ts";

type Input = {
  /** Moved into the package. */
  readonly folder: string;
  readonly version: string;
  readonly platform: Platform;
  readonly release: string;
  readonly temporary: string;
};

/** `installedSize` is in KiB. */
function controlFile(version: string, architecture: string, installedSize: number): string {
  return `Package: coterie
Version: ${version}
Architecture: ${architecture}
Maintainer: The Coterie contributors
Depends: libc6 (>= 2.28), libstdc++6 (>= 8), libgcc-s1
Recommends: systemd
Installed-Size: ${installedSize}
Section: net
Priority: optional
Description: peer-to-peer daemon for small groups of machines
 Every machine runs the same program and has the same state, without a server.
 Start a node with "coterie up", or at each login with "coterie autostart on".
`;
}

/** In KiB, rounded up for each file, as Debian's policy says. */
function sizeOf(folder: string): number {
  const files = globSync("**/*", { cwd: folder, withFileTypes: true }).filter((file) =>
    file.isFile(),
  );
  const sizes = files.map((file) =>
    Math.ceil(statSync(join(file.parentPath, file.name)).size / 1024),
  );
  return sizes.reduce((sum, size) => sum + size, 0);
}

/** Removes what Node has compiled, if root has used the program. */
const beforeRemoval = `#!/bin/sh
set -e
rm -rf /usr/lib/coterie/dist/compiled
`;

/** Returns the path of the package; undefined where there is no Debian or no `dpkg-deb`. */
export function buildDebianPackage(input: Input): string | undefined {
  const { folder, version, platform, release, temporary } = input;
  if (platform.debianName === undefined) return undefined;
  if (spawnSync("dpkg-deb", ["--version"]).error !== undefined) {
    console.log(`no Debian package for ${platform.name}: dpkg-deb is not installed`);
    return undefined;
  }
  const tree = join(temporary, `debian-${platform.name}`);
  for (const name of ["DEBIAN", "usr/bin", "usr/lib/systemd/user", "usr/share/doc/coterie"])
    mkdirSync(join(tree, name), { recursive: true, mode: 0o755 });
  renameSync(folder, join(tree, "usr/lib/coterie"));
  symlinkSync("../lib/coterie/bin/coterie", join(tree, "usr/bin/coterie"));
  cpSync(join(tree, "usr/lib/coterie/licences.txt"), join(tree, "usr/share/doc/coterie/copyright"));
  writeFileSync(join(tree, "usr/lib/systemd/user/coterie.service"), packagedUnit());
  writeFileSync(
    join(tree, "DEBIAN/control"),
    controlFile(version, platform.debianName, sizeOf(tree)),
  );
  writeFileSync(join(tree, "DEBIAN/prerm"), beforeRemoval, { mode: 0o755 });

  const file = join(release, `coterie_${version}_${platform.debianName}.deb`);
  console.error(`${platform.name}: writing ${basename(file)}`);
  execFileSync("chmod", ["-R", "u=rwX,go=rX", tree]);
  execFileSync("dpkg-deb", ["--root-owner-group", "-Zxz", "-z1", "--build", tree, file], {
    env: { ...process.env, SOURCE_DATE_EPOCH: String(fileTime) },
    stdio: ["ignore", "ignore", "inherit"],
  });
  return file;
}
