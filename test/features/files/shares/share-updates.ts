/** Real daemons with a share whose update cannot finish. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { bytesOf, MiB } from "../../../../harness/shares/fixture.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";
import { configure, hashesOf } from "./shared-files.ts";

/** `laptop` has shared `photos`, and `nas` has confirmed them. `builds` names the members. */
export async function sharedPhotos(builds: Record<string, string>) {
  const group = await namedDaemons(Object.keys(builds), builds);
  const { daemons, folder, run } = group;
  const path = join(folder, "photos");
  mkdirSync(path);
  writeFileSync(join(path, "photo"), bytesOf(1, 2 * MiB));
  const hashes = hashesOf(path);
  const add = async (): Promise<string> =>
    (JSON.parse(await run("laptop", "--json share add --replace", path)) as { root: string }).root;
  const first = await add();
  await run("laptop", "sync");
  let reads = 0;
  return {
    ...group,
    first,
    /** Adds a video whose upload would take minutes, and resolves with the new root. */
    async update(seed: number): Promise<string> {
      await configure(daemons.get("laptop")!, "files.uploadRate", "100KiB");
      writeFileSync(join(path, "video"), bytesOf(seed, 16 * MiB));
      return add();
    },
    async expectFirstOn(name: string): Promise<void> {
      const got = join(folder, `got-${reads++}`);
      await run(name, "share gc --cache");
      await run(name, `share get ${first} -o`, got);
      expect(hashesOf(got)).toEqual(hashes);
    },
  };
}
