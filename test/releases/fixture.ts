import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { fixtureOf } from "./build.ts";
import { hasModes } from "../../src/host/platform/files/private-files.ts";

export const surfaceOf = (release: string): string[] =>
  readFileSync(fixtureOf(release, "surface.txt"), "utf8").trimEnd().split("\n");

/** Returns a copy for this test. */
export function unpack(release: string, name: "network" | "types"): string {
  const cwd = temporaryFolder();
  execFileSync("tar", ["-xzf", fixtureOf(release, `${name}.tar.gz`)], { cwd });
  if (hasModes) execFileSync("chmod", ["-R", "go=", name], { cwd });
  return join(cwd, name);
}

/** What the release read on each member of an unpacked network. */
export const expectedIn = (folder: string, file = "expected.json") =>
  JSON.parse(readFileSync(join(folder, file), "utf8"));
