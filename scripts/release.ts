/**
 * `npm run release -- add COMMIT` records a release for the guards in test/releases: its surface, its types, and a network that it wrote.
 * `npm run release -- build` builds the last one, so that tests can run it offline.
 */
import { copyFileSync, globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { buildRelease, fixtureOf, lastRelease } from "../harness/releases/build.ts";
import { writeNetwork } from "../test/releases/network.ts";
import { readSurface } from "../test/releases/surface.ts";
import { archiveFolder } from "./package/archive.ts";

async function addRelease(release: string, temporary: string): Promise<void> {
  const build = buildRelease(release);
  const surface = await readSurface(build, temporary);
  const [network, types] = [join(temporary, "network"), join(temporary, "types")];
  writeFileSync(join(network, "expected.json"), JSON.stringify(await writeNetwork(build, network)));
  for (const file of globSync(["package.json", "dist/**/*.d.ts"], { cwd: build })) {
    mkdirSync(dirname(join(types, file)), { recursive: true });
    copyFileSync(join(build, file), join(types, file));
  }
  mkdirSync(fixtureOf(release), { recursive: true });
  writeFileSync(fixtureOf(release, "surface.txt"), `${surface.join("\n")}\n`);
  archiveFolder(network, fixtureOf(release, "network.tar.gz"));
  archiveFolder(types, fixtureOf(release, "types.tar.gz"));
}

const [verb, commit = ""] = process.argv.slice(2);
if (verb === "build") buildRelease(lastRelease);
else if (verb === "add" && /^[0-9a-f]{7,40}$/.test(commit)) {
  const temporary = mkdtempSync(join(tmpdir(), "coterie-release-"));
  await addRelease(commit, temporary).finally(() => rmSync(temporary, { recursive: true }));
} else {
  console.error("usage: npm run release -- add COMMIT | build");
  process.exitCode = 2;
}
