import { expect, test, vi } from "vitest";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { surplusPhotos } from "./share-drops.ts";

vi.setConfig({ testTimeout: 300_000 });

test.for([
  { files: 200, damage: "that a probe is unlikely to find" },
  { files: 1, damage: "that the first probe finds" },
])("a surplus copy is freed only after it has repaired damage $damage", async ({ files }) => {
  const photos = await surplusPhotos({ ann: testedBuild(), bob: testedBuild() }, files);
  await photos.damageAnn();
  await photos.expectFreedWithoutLoss();
  expect(await photos.run("ann", "share status photos")).toMatch(/here +whole/);
});
