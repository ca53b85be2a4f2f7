/** Real daemons whose only copy of a share is damaged. */
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { bytesOf, KiB } from "../../../../harness/shares/fixture.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";
import { slowTest } from "../../../../harness/suite.ts";
import { hashesOf, spoilBlock } from "./shared-files.ts";

vi.setConfig({ testTimeout: 300_000 });

function plantPhotos(folder: string, files: number): string {
  const path = join(folder, "photos");
  mkdirSync(path);
  for (let file = 0; file < files; file++)
    writeFileSync(join(path, `photo-${file}`), bytesOf(file, KiB));
  return path;
}

slowTest(
  "of 200 files with one rotten, 199 arrive and one is named, until the original repairs it",
  async () => {
    const { folder, output, run, start, stop, untilPrints } = await namedDaemons(["nas", "bob"]);
    const photos = plantPhotos(folder, 200);
    await stop("bob");
    await run("nas", "share add", photos);
    await stop("nas");
    spoilBlock(join(folder, "nas"), bytesOf(20, KiB));
    for (const name of ["nas", "bob"]) await start(name);
    await untilPrints("nas", "status", "copy of photos is damaged, and could not be repaired");
    await untilPrints("bob", "share status photos", /copies +0 present/);

    const got = join(folder, "got");
    await expect
      .poll(() => output("bob", "share get photos -o", got), { timeout: 60_000 })
      .toContain('cannot get "photo-20":');
    const partial = await runPiped(
      ["share", "get", "photos", "--partial", "-o", got],
      join(folder, "bob"),
    );
    expect(partial).toMatchObject({ code: 5, err: "missing: photo-20\n" });
    expect(readdirSync(got)).toHaveLength(199);
    expect(hashesOf(photos)).toMatchObject(hashesOf(got));

    await run("bob", "share add --force", photos);
    await untilPrints("nas", "share status photos", /here +whole/);
    await run("nas", "share verify");
  },
);

test("the space of a share with a damaged directory block returns after its removal", async () => {
  const { folder, output, run, start, stop, untilPrints } = await namedDaemons(["ann"]);
  await run("ann", "share add", plantPhotos(folder, 20));
  await stop("ann");
  spoilBlock(join(folder, "ann"), Buffer.from("photo-10"));
  await start("ann");
  expect(await output("ann", "share verify")).toContain("incomplete");
  expect(JSON.parse(await run("ann", "--json share gc")).liveBytes).toBeGreaterThan(20 * KiB);
  await run("ann", "share rm photos");
  await untilPrints("ann", "--json status", '"liveBytes":0');
  expect(JSON.parse(await run("ann", "--json share gc"))).toMatchObject({ diskBytes: 0 });
});
