import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { soon } from "../../../support/named-daemons.ts";
import { sharedPhotos } from "./share-updates.ts";
import { configure } from "./shared-files.ts";

vi.setConfig({ testTimeout: 300_000 });

test("a holder keeps the confirmed version of a share until an interrupted update has arrived", async () => {
  const photos = await sharedPhotos({ nas: testedBuild(), laptop: testedBuild() });
  const { daemons, first, folder, output, run, start, stop, untilPrints } = photos;
  for (const seed of [2, 3]) {
    const root = await photos.update(seed);
    await untilPrints(
      "nas",
      "--json share status photos",
      new RegExp(`${root}.*"held":\\["kept"`, "s"),
    );
  }
  await daemons.get("laptop")!.kill();
  await stop("nas");
  await start("nas");
  await photos.expectFirstOn("nas");
  await untilPrints("nas", "share status photos", `coterie share get ${first}`);
  expect(await output("nas", "share get photos -o", join(folder, "latest"))).toContain(first);
  expect(await run("nas", "usage")).toContain("earlier versions");
  const losses = async () => (await daemons.get("nas")!.client.request("GET /v1/losses")).losses;
  await expect
    .poll(losses, soon)
    .toContainEqual(expect.objectContaining({ name: "photos", risk: "lastCopy" }));

  await start("laptop");
  await run("nas", "sync"); // The laptop has what replaces the earlier version.
  await configure(daemons.get("laptop")!, "files.uploadRate", "0");
  await run("laptop", "sync");
  await expect.poll(() => run("laptop", "share status photos"), soon).not.toContain(first);
  expect(await run("nas", "usage")).not.toContain("earlier versions");
});
