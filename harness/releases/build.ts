/** Builds a release from its commit, with the dependencies of its own lockfile. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { npm } from "../../scripts/npm.ts";
import { root } from "../daemon-process.ts";

/** The only release that tests build, and the default baseline of benchmarks. */
export const lastRelease = "5048234f";

/** What `npm run release -- add` recorded of a release. */
export const fixtureOf = (release: string, ...path: string[]): string =>
  join(import.meta.dirname, "fixtures", release, ...path);

export const recordedReleases = (): string[] =>
  readdirSync(fixtureOf("")).filter((name) => /^[0-9a-f]+$/.test(name));

/** Returns this checkout, or the release in `COTERIE_TEST_BUILDS`, on which a test can be seen to fail. */
export function testedBuild(): string {
  const release = process.env["COTERIE_TEST_BUILDS"];
  return release === undefined ? root : buildRelease(release);
}

/** Returns the folder of the built release. Only the first call needs the npm registry. */
export function buildRelease(release: string): string {
  const folder = join(root, ".releases", release);
  if (existsSync(folder)) return folder;
  mkdirSync(join(root, ".releases"), { recursive: true });
  const cwd = mkdtempSync(`${folder}-`);
  try {
    execFileSync("git", ["archive", "--output", join(cwd, "source.tar"), release], { cwd: root });
    execFileSync("tar", ["-xf", "source.tar"], { cwd });
    npm("ci --prefix . --ignore-scripts", cwd); // so it runs on this checkout's Node
    npm("run --prefix . build", cwd);
    if (!existsSync(folder)) renameSync(cwd, folder);
    return folder;
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}
