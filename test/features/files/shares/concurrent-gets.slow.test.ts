import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { expect } from "vitest";
import { coterieJson } from "../../../../harness/coterie-command.ts";
import { slowTest } from "../../../../harness/suite.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { MiB } from "../../../../harness/shares/fixture.ts";
import { folderWith, holderAndCache } from "./served-share.ts";
import { treeOf } from "./dag/unixfs-fixture.ts";

slowTest(
  "a get shares the download of a pin that is under way, which then serves it offline",
  async () => {
    const { holder, cache, serve, fetchedBytes } = await holderAndCache();
    const large = randomBytes(20 * MiB);
    const folder = folderWith({ large, "again/large": large, zeros: new Uint8Array(5 * MiB) });
    await serve("tree", folder);
    const get = async (): Promise<void> => {
      const copy = join(temporaryFolder(), "copy");
      await coterieJson(["share", "get", "tree", "-o", copy], {
        ...cache.info,
        endsWithinMs: 200_000,
      });
      expect(treeOf(copy)).toEqual(treeOf(folder));
    };
    const pinned = coterieJson(["share", "pin", "tree"], { ...cache.info, endsWithinMs: 200_000 });
    await expect.poll(fetchedBytes, { timeout: 60_000, interval: 5 }).toBeGreaterThan(MiB);
    await Promise.all([pinned, get()]);
    // The distinct blocks have 21 MiB, and a check of the holder's copy may fetch a few more.
    expect(await fetchedBytes()).toBeLessThan(30 * MiB);
    await holder.kill();
    await get();
  },
);
