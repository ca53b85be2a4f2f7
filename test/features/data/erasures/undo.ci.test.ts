/** Real daemons, and a user who follows what `status` prints. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { buildRelease, lastRelease } from "../../../../harness/releases/build.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { sharedFolder, treeOf } from "../../../../harness/folder-of-test.ts";

type Network = Awaited<ReturnType<typeof namedDaemons>>;

/** The undo commands that `status` names, without the program's name and the data directory. */
async function hintsOf({ output }: Network, name: string): Promise<string[]> {
  const lines = (await output(name, "status")).matchAll(/restore them with: .*? (\w+ undo .*)/g);
  return Array.from(lines, ([, hint]) => hint!.replaceAll("'", ""));
}

function commandsOf({ folder, run }: Network, ns: string) {
  const inNamespace = (name: string, line: string, ...paths: string[]): Promise<string> =>
    run(name, `${line} -n ${ns}`, ...paths);
  const writeDocument = async (name: string, text: string): Promise<void> => {
    const file = join(folder, `${name}.md`);
    writeFileSync(file, text);
    await inNamespace(name, "doc edit notes", file);
  };
  const read = async (name: string) => ({
    log: (await inNamespace(name, "log tail 日记")).match(/item\d/g),
    title: (await inNamespace(name, "record get task title")).trim(),
    done: (await inNamespace(name, "record get task done")).trim(),
    visits: (await inNamespace(name, "counter get visits")).trim(),
    notes: await inNamespace(name, "doc get notes"),
    key: (await inNamespace(name, "kv get greeting")).trim(),
  });
  const fill = async (name: string): Promise<void> => {
    for (const line of [
      "log append 日记 item1",
      "record set task title=paint done=no",
      "counter add visits 75",
      "kv put greeting hello",
    ])
      await inNamespace(name, line);
    await writeDocument(name, "first line\n");
  };
  return { inNamespace, writeDocument, read, fill };
}

test.each([
  ["default", undefined],
  ["@pay", undefined],
  ["default", lastRelease],
])(
  "work in %s that a deletion erased unseen comes back (eraser's release: %s)",
  async (ns, release) => {
    const network = await namedDaemons(
      ["ann", "bob"],
      release ? { ann: buildRelease(release) } : {},
    );
    const { run, start, stop, untilPrints, output } = network;
    const { inNamespace, writeDocument, read, fill } = commandsOf(network, ns);
    if (ns !== "default") {
      await run("ann", `namespace create ${ns} --write all`);
      await untilPrints("bob", `namespace join ${ns}`, "ready");
    }
    await fill("ann");
    await run("ann", "sync --with bob");
    await stop("bob");
    for (const line of ["log del 日记", "record rm task", "counter del visits", "doc del notes"])
      await inNamespace("ann", line);
    await inNamespace("ann", "counter add visits 3");
    await stop("ann");
    await start("bob");
    await inNamespace("bob", "doc edit notes", join(network.folder, "bob.md"));
    await writeDocument("bob", "first line\nsecond line\n");
    for (const line of [
      "log append 日记 item2",
      "record set task done=yes",
      "counter add visits 5",
      "kv put greeting mine",
    ])
      await inNamespace("bob", line);
    await stop("bob");
    await start("ann");
    await inNamespace("ann", "kv put greeting theirs");
    await start("bob");

    await untilPrints("bob", "dismiss --dry-run", /(?:restore\s+them[^]*){5}/);
    expect(await output("bob", "status")).toContain("more changes were erased");
    expect(await hintsOf(network, "ann")).toEqual([]);
    for (let left = 5; left > 0; left--) {
      const [hint] = await hintsOf(network, "bob");
      expect(await run("bob", hint!)).toMatch(/^restored /);
    }
    expect(await hintsOf(network, "bob")).toEqual([]);
    await run("bob", "sync --with ann");
    const whole = {
      log: ["item1", "item2"],
      title: "paint",
      done: "yes",
      visits: "83",
      notes: "first line\nsecond line\n",
      key: "mine",
    };
    expect([await read("ann"), await read("bob")]).toEqual([whole, whole]);
    if (release) return;
    for (const line of ["log undo 日记", "counter undo visits"])
      expect(await inNamespace("ann", line)).toMatch(/^nothing to undo/);
    expect(await hintsOf(network, "ann")).toEqual([]);
  },
);

test("what an older export reverts comes back, and a second undo does nothing", async () => {
  const network = await namedDaemons(["ann"]);
  const { run, folder, output } = network;
  const { writeDocument, read, fill } = commandsOf(network, "default");
  await fill("ann");
  await run("ann", "kv put --multi owner ann");
  const old = await read("ann");
  await run("ann", "export", join(folder, "old.jsonl"));
  for (const line of [
    "record set task title=sand",
    "counter add visits 25",
    "kv put greeting hi",
    "kv put --multi owner bob",
  ])
    await run("ann", line);
  await writeDocument("ann", "rewritten\n");
  const newer = await read("ann");
  expect(await output("ann", "import", join(folder, "old.jsonl"))).toContain("5 entries written");
  expect(await read("ann")).toEqual(old);
  expect(await run("ann", "record history")).toMatch(/title=sand[^]*title=paint/);
  expect(await run("ann", "doc undo notes --dry-run")).toMatch(
    /^would restore notes: 10 characters: rewritten/,
  );
  expect(await read("ann")).toEqual(old);
  for (let left = 5; left > 0; left--) await run("ann", (await hintsOf(network, "ann"))[0]!);
  expect(await hintsOf(network, "ann")).toEqual([]);
  expect(await read("ann")).toEqual(newer);
  expect(await run("ann", "kv get owner --all")).toContain("bob");
  for (const line of [
    "record undo task",
    "doc undo notes",
    "counter undo visits",
    "kv undo greeting",
    "kv undo --multi owner",
  ])
    expect(await run("ann", line)).toMatch(/^nothing to undo/);
  expect(await read("ann")).toEqual(newer);

  // An export that is edited and imported at once reverts nothing.
  const edited = (await run("ann", "export")).replace("sand", "edited").replace('"100"', '"7"');
  writeFileSync(join(folder, "edited.jsonl"), edited);
  const since = new Date().toISOString();
  await run("ann", "import", join(folder, "edited.jsonl"));
  expect(await read("ann")).toMatchObject({ title: "edited", visits: "7" });
  expect(await hintsOf(network, "ann")).toEqual([]);
  await run("ann", "record set task title=later");
  for (const type of ["record", "counter"])
    await run("ann", `${type} undo --prefix= --since ${since}`);
  expect(await read("ann")).toMatchObject({ title: "sand", visits: "100" });
});

test("one undo brings back all elements of one removal, in a sharded namespace without a copy here", async () => {
  const { run, untilPrints, output } = await namedDaemons(["ann", "bob"]);
  await run("ann", "namespace create @s --write all --copies 1");
  for (const name of ["ann", "bob"]) await untilPrints(name, "namespace show @s", "1 of 1");
  const elements = Array.from({ length: 300 }, (_, at) => `e${at}`).join(" ");
  for (const name of ["ann", "bob"]) {
    await run(name, `set add -n @s ${name} early ${elements}`);
    await run(name, `set rm -n @s ${name} early`);
    await run(name, `set rm -n @s ${name} ${elements}`);
    expect(await run(name, `set undo -n @s ${name}`)).toContain("300 elements");
    expect((await run(name, `set ls -n @s ${name}`)).trim().split("\n")).toHaveLength(300);
  }
  const { items } = JSON.parse(await run("bob", "--json set history -n @s"));
  expect(items.map(({ key }: { key: string }) => key)).toEqual(["ann", "ann", "bob", "bob"]);
  expect(await output("bob", "set undo -n @s typo")).toContain("nothing that was erased");
  expect(await output("bob", "set undo -n @s ann --to 0123456789abcdef")).toContain(
    "set history KEY",
  );
  expect(await output("bob", "set undo -n @s")).toContain("give either a key");
});

test("dismiss clears the notice, which survives a restart", async () => {
  const network = await namedDaemons(["ann", "bob"]);
  const { run, start, stop } = network;
  await stop("bob");
  for (const key of "abcdefg") await run("ann", `kv put ${key} ann`);
  await stop("ann");
  await start("bob");
  for (const key of "abcdefg") await run("bob", `kv put ${key} bob`);
  await start("ann");
  await run("bob", "sync --with ann");
  await stop("ann");
  await start("ann");
  expect(await hintsOf(network, "ann")).toHaveLength(4);
  expect(await network.output("ann", "sync")).toMatch(/erased\s+this\s+node's\s+changes/);
  await run("ann", "dismiss a");
  expect((await run("ann", "dismiss --dry-run")).match(/kv\s+undo/g)).toHaveLength(6);
  expect(await network.output("ann", "dismiss")).toMatch(/6\s+erased\s+changes[^]*--yes/);
  await run("ann", "dismiss --yes");
  expect(await hintsOf(network, "ann")).toEqual([]);
  expect(await run("ann", "kv history g")).toContain("ann");
});

test("status names the command that restores a deleted directory, also where it was deleted", async () => {
  const { daemons, run, output, untilPrints } = await namedDaemons(["ann", "bob"]);
  const files = { "照片/2026/a.jpg": "a", "照片/b.jpg": "b", c: "c", d: "d", e: "e" };
  const { a, b } = await sharedFolder(
    { one: daemons.get("ann")!, other: daemons.get("bob")! },
    files,
  );
  await run("ann", "sync --with bob");
  rmSync(join(a, "照片"), { recursive: true });
  await untilPrints("bob", "status", "folder restore");
  await untilPrints("ann", "status", "folder restore");
  const [, path] = /folder restore '?([^'\n]*)/.exec(await output("ann", "status"))!;
  await run("ann", "folder restore", path!);
  await expect.poll(() => [treeOf(a), treeOf(b)], soon).toMatchObject([files, files]);
  await expect.poll(() => output("ann", "status"), soon).not.toContain("folder restore");
});
