/** As returns.ci.test.ts, with real daemons and disks. */
import fs from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { joinFolder, sharedFolder, treeOf, write } from "../../../../harness/folder-of-test.ts";

test.each(["leaving", "leaving while paused", "a rollback"])(
  "after %s, nothing returns and history stays",
  async (how) => {
    const { daemons, run, start, stop } = await namedDaemons(["ann", "bob"]);
    const round = (n: number) => ({ edited: `e${n}`, deleted: `d${n}`, renamed: `r${n}` });
    const { name, a, b } = await sharedFolder(
      { one: daemons.get("ann")!, other: daemons.get("bob")! },
      round(1),
    );
    const { dataDir } = daemons.get("bob")!.info;
    const annSends = () => run("ann", `folder status ${name} --wait`);
    if (how === "a rollback") {
      await stop("bob");
      fs.cpSync(dataDir, `${dataDir}-copy`, {
        recursive: true,
        filter: (path) => !fs.statSync(path).isSocket(),
      });
      await start("bob");
    }
    write(a, round(2));
    await expect.poll(() => treeOf(b), soon).toEqual(round(2));
    await run("bob", `folder status ${name} --wait`);
    if (how === "leaving while paused") await run("bob", `folder pause ${name}`);
    await (how === "a rollback" ? stop("bob") : run("bob", `folder leave ${name}`));

    write(a, round(3));
    await annSends();
    fs.rmSync(join(a, "deleted"));
    fs.renameSync(join(a, "renamed"), join(a, "new-name"));
    await annSends();

    if (how === "a rollback") {
      fs.rmSync(dataDir, { recursive: true });
      fs.renameSync(`${dataDir}-copy`, dataDir);
      await start("bob");
    } else await joinFolder(daemons.get("bob")!, name, b);
    const tree = { edited: "e3", "new-name": "r3" };
    await expect.poll(() => [treeOf(a), treeOf(b)], soon).toEqual([tree, tree]);
    // a file is replaced before its history is recorded
    const history = () =>
      daemons
        .get("bob")!
        .client.request("GET /v1/folders/{name}/history", { name, query: { path: "edited" } });
    const stored = { isStored: true };
    await expect.poll(history, soon).toMatchObject({ versions: [stored, stored, stored] });
  },
);
