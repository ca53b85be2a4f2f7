/** No type that the last release published goes by accident, and none is published so. */
import { spawnSync } from "node:child_process";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { root } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { addedTypes } from "./added-types.ts";
import { lastRelease } from "../../harness/releases/build.ts";
import { lastSurface, unpack } from "./fixture.ts";
import { readSurface } from "./surface.ts";
import { comparisonProgram, lostIn } from "./types.ts";
import { failsUnderWine } from "../support/skipping.ts";

test("each removal from the public types is on purpose", async () => {
  failsUnderWine("runs a checkout with Linux's tsc");
  const types = unpack(lastRelease, "types");
  const cwd = dirname(types);
  symlinkSync(join(root, "node_modules"), join(types, "node_modules"));
  mkdirSync(join(cwd, "node_modules"));
  symlinkSync(root, join(cwd, "node_modules/coterie"));
  const checks = comparisonProgram(types, lastSurface());
  writeFileSync(join(cwd, "kept.mts"), checks);
  const options =
    "--strict --noEmit --noErrorTruncation --skipLibCheck --ignoreConfig --module nodenext --types node";
  const words = [
    ...options.split(" "),
    "--typeRoots",
    join(root, "node_modules/@types"),
    "kept.mts",
  ];
  const tsc = join(root, "node_modules/typescript/bin/tsc");
  const { stdout } = spawnSync(process.execPath, [tsc, ...words], {
    cwd,
    encoding: "utf8",
  });
  const advice = "name it in the changelog, then run: npm run test:ci -- releases/surface --update";
  await expect(lostIn(stdout), advice).toMatchFileSnapshot("removed-types.txt");
});

test("each addition to the public types is accepted on purpose", async () => {
  failsUnderWine("runs a checkout with Linux's tsc");
  const types = unpack(lastRelease, "types");
  symlinkSync(join(root, "node_modules"), join(types, "node_modules"));
  const advice = "mark it @internal, or accept it: npm run test:ci -- releases/surface --update";
  // The types of `request()` depend on its argument, so its fields come from the routes' schemas.
  const released = new Set(lastSurface());
  const surface = await readSurface(root, temporaryFolder());
  const fields = surface.filter((fact) => fact.startsWith("route ") && !released.has(fact));
  const added = [...addedTypes(types, root), ...fields].map((path) => `${path}\n`);
  await expect(added.join(""), advice).toMatchFileSnapshot("accepted-types.txt");
});
