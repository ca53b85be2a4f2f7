/** Two real members change the same value while they are apart. */
import { expect, test } from "vitest";
import { clashes } from "../../../crdt/reported-merges.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { sharedFolder, treeOf, write } from "../../../../harness/folder-of-test.ts";

const filesOf = (version: "base" | "ann" | "bob"): Record<string, string> =>
  Object.fromEntries(clashes.map((clash, at) => [`${at}.md`, clash[version]]));

test("a folder keeps both versions of each file", async () => {
  const { daemons, run, start, stop } = await namedDaemons(["ann", "bob"]);
  const pair = { one: daemons.get("ann")!, other: daemons.get("bob")! };
  const { a, b } = await sharedFolder(pair, filesOf("base"));
  await run("ann", "sync --with bob");
  await stop("bob");
  write(a, filesOf("ann"));
  write(b, filesOf("bob"));
  await start("bob");
  const versionsIn = (root: string): string[][] => {
    const files = Object.entries(treeOf(root));
    return clashes.map((_, at) =>
      files.flatMap(([path, text]) => (path.startsWith(`${at}.`) ? text : [])).toSorted(),
    );
  };
  const both = clashes.map(({ ann, bob }) => [ann, bob].toSorted());
  await expect.poll(() => [a, b].map(versionsIn), soon).toEqual([both, both]);
});
