import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { soon } from "../../../support/named-daemons.ts";
import { sharedPhotos } from "./share-updates.ts";

vi.setConfig({ testTimeout: 600_000 });

test("another member reads and takes over an earlier version, and a restored holder stops claiming it", async () => {
  const builds = { nas: testedBuild(), laptop: testedBuild() };
  const photos = await sharedPhotos(builds);
  const { first, folder, output, run, start, stop, untilPrints } = photos;
  await untilPrints("nas", "share status photos", await photos.update(2));
  await stop("laptop");
  const { ticket } = JSON.parse(await run("nas", "--json invite --admin")) as { ticket: string };
  await start("desk", ["--name", "desk", "--join", ticket]);
  await untilPrints("desk", "share status photos", `coterie share get ${first}`);
  await photos.expectFirstOn("desk");
  expect(await output("nas", "sync --timeout 3s")).toContain(`coterie share pin ${first}`);
  await run("desk", `share pin ${first}`);
  await run("nas", "sync");

  const backup = join(folder, "nas.backup");
  await run("nas", "backup", backup);
  await stop("nas");
  rmSync(join(folder, "nas"), { recursive: true });
  await run("nas", "restore", backup);
  await start("nas");
  await expect.poll(() => run("nas", "share status photos"), soon).toMatch(/, on desk\n/);
  expect(await output("nas", "members remove desk")).toContain("photos (earlier version)");
});
