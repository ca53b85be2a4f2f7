import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { surplusPhotos } from "./share-drops.ts";

vi.setConfig({ testTimeout: 400_000 });

test("a copy that is known to be damaged shows as damaged, until a surplus one has repaired it", async () => {
  const photos = await surplusPhotos({ ann: testedBuild(), bob: testedBuild() });
  const { folder, output, run, start, stop } = photos;
  await photos.damageAnn();
  expect(await output("ann", "share get photos -o", join(folder, "none"))).toContain("no member");
  expect(await run("ann", "share status photos")).toMatch(/here +damaged/);
  await stop("ann");
  await start("ann");
  expect(await run("ann", "share status photos")).toMatch(/here +damaged/);
  await photos.expectFreedWithoutLoss();
});

test("an earlier version repairs its successor before it is freed", async () => {
  const photos = await surplusPhotos({ ann: testedBuild(), bob: testedBuild() });
  writeFileSync(join(photos.path, "new"), "one more");
  await photos.run("ann", "share add --replace", photos.path);
  await photos.damageAnn();
  await photos.expectFreedWithoutLoss();
});
