/** Makes a Debian package of a standalone folder. It installs no system service: each user starts a node of their own. */
import { execFileSync, spawnSync } from "node:child_process";
import {
  globSync,
  mkdirSync,
  readFileSync,
  statSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileTime } from "./archive.ts";
import { debianDocuments, maintainer } from "./debian-documents.ts";
import { packagedUnit } from "./packaged-unit.ts";
import type { Platform } from "./platforms.ts";

type Input = {
  readonly root: string;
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
Maintainer: ${maintainer}
Depends: libc6 (>= 2.28), libstdc++6 (>= 8), libgcc-s1, libatomic1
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

/** Returns the path of the package; undefined where there is no Debian or no `dpkg-deb`. */
export async function buildDebianPackage(input: Input): Promise<string | undefined> {
  const { root, folder, version, platform, release, temporary } = input;
  if (platform.debianName === undefined) return undefined;
  if (spawnSync("dpkg-deb", ["--version"]).error !== undefined) {
    console.log(`no Debian package for ${platform.name}: dpkg-deb is not installed`);
    return undefined;
  }
  const tree = join(temporary, `debian-${platform.name}`);
  for (const name of ["usr/bin", "usr/lib"])
    mkdirSync(join(tree, name), { recursive: true, mode: 0o755 });
  renameSync(folder, join(tree, "usr/lib/coterie"));
  symlinkSync("../lib/coterie/bin/coterie", join(tree, "usr/bin/coterie"));

  const add = (path: string, content: string | Uint8Array, mode = 0o644): void => {
    mkdirSync(dirname(join(tree, path)), { recursive: true });
    writeFileSync(join(tree, path), content, { mode });
  };
  const read = (name: string): Buffer => readFileSync(join(root, "packaging/debian", name));
  for (const [path, content] of await debianDocuments(root, version)) add(path, content);
  add("usr/lib/systemd/user/coterie.service", packagedUnit());
  add("usr/share/lintian/overrides/coterie", read("lintian-overrides"));
  add("DEBIAN/control", controlFile(version, platform.debianName, sizeOf(tree)));
  add("DEBIAN/prerm", read("prerm"), 0o755);

  const file = join(release, `coterie_${version}_${platform.debianName}.deb`);
  console.error(`${platform.name}: writing ${basename(file)}`);
  execFileSync("chmod", ["-R", "u=rwX,go=rX", tree]);
  execFileSync("dpkg-deb", ["--root-owner-group", "-Zxz", "-z1", "--build", tree, file], {
    env: { ...process.env, SOURCE_DATE_EPOCH: String(fileTime) },
    stdio: ["ignore", "ignore", "inherit"],
  });
  return file;
}
