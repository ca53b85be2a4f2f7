/** Two real members change the same value while they are apart. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { clashes, rivalValues } from "../../../crdt/reported-merges.ts";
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

test("doc edit keeps both values whole, whether or not the other edit has arrived", async () => {
  const { folder, run, start, stop } = await namedDaemons(["ann", "bob"]);
  const edit = async (name: string, key: string, text?: string): Promise<string> => {
    const file = join(folder, `${name}-${key}.md`);
    if (text !== undefined) writeFileSync(file, text);
    await run(name, `doc edit ${key}`, file);
    return readFileSync(file, "utf8");
  };
  const share = async (key: string, text: string): Promise<void> => {
    await edit("ann", key, text);
    await run("ann", "sync --with bob");
    await edit("bob", key);
  };
  for (const [at, { name, base, ann, bob, merged }] of clashes.entries()) {
    await share(`online-${at}`, base);
    await edit("bob", `online-${at}`, bob);
    await run("bob", "sync --with ann");
    expect(await edit("ann", `online-${at}`, ann), name).toBe(merged);
  }

  const texts = rivalValues.map(([line, ...values]) =>
    values.map((value) => `${line.replace("%", value)}\n`),
  );
  for (const [at, [base]] of texts.entries()) await share(`offline-${at}`, base!);
  await stop("bob");
  for (const [at, [, ann]] of texts.entries()) await edit("ann", `offline-${at}`, ann);
  await stop("ann");
  await start("bob");
  for (const [at, [, , bob]] of texts.entries()) await edit("bob", `offline-${at}`, bob);
  await start("ann");
  await run("ann", "sync --with bob");
  for (const [at, [line, , hers, his]] of rivalValues.entries()) {
    const either = [`${hers} ${his}`, `${his} ${hers}`].map(
      (both) => `${line.replace("%", both)}\n`,
    );
    expect(either).toContain(await edit("ann", `offline-${at}`));
  }
});
