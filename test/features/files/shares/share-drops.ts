/** Real daemons with a surplus copy, while the owner's is damaged. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { bytesOf, KiB } from "../../../../harness/shares/fixture.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";
import { hashesOf, spoilBlock } from "./shared-files.ts";

/** Bob is off, and has yet to learn that his copy of Ann's `photos` is surplus. */
export async function surplusPhotos(builds: { ann: string; bob: string }, files = 200) {
  const group = await namedDaemons(["ann", "bob"], builds);
  const { folder, run, start, stop, untilPrints } = group;
  const path = join(folder, "photos");
  mkdirSync(path);
  for (let file = 0; file < files; file++) writeFileSync(join(path, `${file}`), bytesOf(file, KiB));
  await run("ann", "share add --copies 2..2", path);
  await run("ann", "sync");
  await stop("bob");
  await run("ann", "share add --replace --copies 1..1", path);
  return {
    ...group,
    path,
    async damageAnn(): Promise<void> {
      await stop("ann");
      spoilBlock(join(folder, "ann"), bytesOf(files >> 1, KiB));
      await start("ann");
    },
    async expectFreedWithoutLoss(): Promise<void> {
      await start("bob");
      await untilPrints("bob", "--json share gc", '"liveBytes":0');
      await run("ann", "share get photos -o", join(folder, "got"));
      expect(hashesOf(join(folder, "got"))).toEqual(hashesOf(path));
    },
  };
}
