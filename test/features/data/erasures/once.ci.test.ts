/** An undo restores once and harms nothing, with real daemons. `npm run sim -- --careless` varies these stories. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { buildRelease, lastRelease } from "../../../../harness/releases/build.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";

async function annAndBob(builds = {}) {
  const network = await namedDaemons(["ann", "bob"], builds);
  const { run, start, stop, folder } = network;
  const all = async (name: string, ...lines: string[]) => {
    for (const line of lines) await run(name, line);
  };
  const sync = () => run("ann", "sync --with bob");
  /** Each works while the other is off. */
  const apart = async (onAnn: () => Promise<unknown>, onBob: () => Promise<unknown>) => {
    await stop("bob");
    await onAnn();
    await stop("ann");
    await start("bob");
    await onBob();
    await start("ann");
    await sync();
  };
  const items = async (name: string, ns = "default") =>
    JSON.parse(await run(name, `--json log tail sales -n ${ns}`)).items;
  const edit = async (name: string, change: (text: string) => string) => {
    const file = join(folder, `${name}.md`);
    await run(name, "doc edit notes", file);
    writeFileSync(file, change(readFileSync(file, "utf8")));
    await run(name, "doc edit notes", file);
  };
  const create = (name: string, text: string) => {
    writeFileSync(join(folder, `${name}.md`), text);
    return run(name, "doc edit notes", join(folder, `${name}.md`));
  };
  const advice = async (name: string) =>
    /restore them with: .*? (\w+ undo .*)/.exec(await network.output(name, "status"))![1]!;
  return { ...network, all, sync, apart, items, edit, create, advice };
}

const sell = (...things: string[]) => things.map((thing) => `log append sales ${thing}`);

test("a log gets every item back, with its author and time, although it has the same texts again", async () => {
  const { all, run, sync, items } = await annAndBob();
  await all("bob", ...sell("coffee", "coffee", "cake", "coffee"));
  await sync();
  const before = await items("ann");
  await all("ann", "log del sales", ...sell("coffee", "coffee", "coffee"));
  expect(await run("ann", "log undo sales")).toContain("restored sales: 4 items");
  await sync();
  const after = await items("bob");
  expect(after).toHaveLength(7);
  expect(after.slice(0, 4)).toMatchObject(before);
  expect(after[0].restoredBy).toBe(after[6].author);
  expect(await run("bob", "log undo sales")).toMatch(/^nothing to undo/);
});

test("two members that undo apart bring every type back once", async () => {
  const { all, run, sync, apart, items, edit, create } = await annAndBob();
  await all("ann", ...sell("tea", "tea"), "counter add till 111", "kv put --multi owner ann");
  await all("ann", "record set task title=paint", "set add tags red", "kv put config good");
  await create("ann", "one\ntwo\n");
  await sync();
  await apart(
    () =>
      all(
        "ann",
        "log del sales",
        "counter del till",
        "kv del --multi owner",
        "record rm task",
        "set rm tags red",
        "kv del config",
        "doc del notes",
      ),
    () => edit("bob", (text) => text.replace("one\n", "one\nunseen\n")),
  );
  const undos = [
    "log undo sales",
    "counter undo till",
    "kv undo --multi owner",
    "record undo task",
    "set undo tags",
    "kv undo config",
    "doc undo notes",
  ];
  await apart(
    () => all("ann", ...undos, "record set task title=sand"),
    () => all("bob", ...undos),
  );
  for (const name of ["ann", "bob"]) {
    expect(await items(name)).toHaveLength(2);
    const reads = [
      "counter get till",
      "kv get --all owner",
      "record get task title",
      "set ls tags",
      "kv get config",
      "doc get notes",
    ];
    const shown = await Array.fromAsync(reads, async (line) => (await run(name, line)).trim());
    expect(shown).toEqual([
      "111",
      expect.stringMatching(/^ann\t.*$/),
      "sand",
      "red",
      "good",
      "one\nunseen\ntwo",
    ]);
    expect(await run(name, "kv undo config")).toContain("its last change was an undo");
  }
  await run("ann", "log del sales");
  expect(await run("ann", "log history sales")).toMatch(/2 items[^]*2 items/);
});

test("an undo that is made apart leaves what another member has written since the deletion", async () => {
  const { all, run, sync, apart, untilPrints, output } = await annAndBob();
  await untilPrints("ann", "members", "bob");
  await run("ann", "namespace create @shop --write all");
  await untilPrints("bob", "namespace join @shop", "ready");
  const inBoth = (line: string) => [line, `${line} -n @shop`];
  await all("ann", ...inBoth("kv put price old"), ...inBoth("kv del price"));
  await sync();
  await apart(
    () => all("ann", ...inBoth("kv put price new")),
    () => all("bob", ...inBoth("kv undo price")),
  );
  for (const line of inBoth("kv get price")) await untilPrints("bob", line, "new");
  await sync();
  for (const name of ["ann", "bob"]) {
    for (const line of inBoth("kv get price")) expect(await run(name, line)).toContain("new");
    expect(await output(name, "status")).not.toContain("erased");
  }
});

test("the undo that status advises keeps what another member has written in the restored document", async () => {
  const { all, run, sync, apart, edit, create, advice } = await annAndBob();
  await create("ann", "first\n\nlast\n");
  await sync();
  await apart(
    async () => {
      await edit("ann", (text) => text.replace("first", "first draft"));
      await all("ann", "doc del notes", "doc undo notes");
      await edit("ann", (text) => `${text}by ann\n`);
    },
    () => edit("bob", (text) => text.replace("\n\n", "\n\nby bob\n")),
  );
  await run("bob", await advice("bob"));
  await sync();
  const both = "first draft\n\nby bob\nlast\nby ann\n";
  expect(await run("ann", "doc get notes")).toBe(both);
});

test("an undo refuses to replace later writes, and --replace keeps them in the history", async () => {
  const { all, run, sync, create, attempt } = await annAndBob();
  await all("ann", "kv put config old", "record set task title=old done=no");
  await create("ann", "old\n");
  await all("ann", "kv del config", "record rm task", "doc del notes");
  await sync();
  await all("bob", "kv put config new", "record set task title=new");
  await create("bob", "new\n");
  await sync();
  const { versions } = JSON.parse(await run("ann", "--json kv history config"));
  const undos = [`kv undo config --to ${versions[2].stamp}`, "record undo task", "doc undo notes"];
  const read = () =>
    Array.fromAsync(["kv get config", "record get task title", "doc get notes"], async (line) =>
      (await run("ann", line)).trim(),
    );
  for (const line of undos) {
    const { code, out, err } = await attempt("ann", line);
    expect([code === 0, out + err]).toEqual([false, expect.stringContaining("--replace")]);
  }
  expect([await read(), await run("ann", "record get task done")]).toEqual([
    ["new", "new", "new"],
    "no\n",
  ]);
  await all("ann", ...undos.map((line) => `${line} --replace`));
  expect(await read()).toEqual(["old", "old", "old"]);
  for (const [type, key] of [
    ["record", "task"],
    ["doc", "notes"],
  ]) {
    expect(await run("ann", `${type} undo ${key}`)).toContain("its last change was an undo");
    const { items } = JSON.parse(await run("ann", `--json ${type} history ${key}`));
    await run("ann", `${type} undo ${key} --to ${items[0].stamp}`);
  }
  expect(await read()).toEqual(["old", "new", "new"]);
});

test("a document's undo refuses where edits are missing, until the eraser has undone it", async () => {
  const { all, run, sync, apart, edit, create, advice, output } = await annAndBob();
  await create("ann", "a\n\nb\n");
  await sync();
  await apart(
    async () => {
      await edit("ann", (text) => `by ann\n${text}`);
      await run("ann", "doc del notes");
    },
    () => edit("bob", (text) => `${text}by bob\n`),
  );
  expect(await output("bob", await advice("bob"))).toMatch(/undo\s+it\s+there\s+first/);
  await all("ann", "doc undo notes", "sync --with bob");
  await run("bob", await advice("bob"));
  expect(await run("bob", "doc get notes")).toBe("by ann\na\n\nb\nby bob\n");
});

test("two holders that undo the removal of a namespace apart restore its logs and counters once", async () => {
  const { all, run, sync, apart, items, untilPrints } = await annAndBob();
  const share = async () => {
    await run("ann", "namespace create @shop --write all");
    await untilPrints("bob", "namespace join @shop", "ready");
  };
  await share();
  await all(
    "ann",
    ...[...sell("tea", "tea"), "counter add till 111"].map((line) => `${line} -n @shop`),
  );
  await sync();
  await run("ann", "namespace rm @shop --yes");
  await untilPrints("bob", "namespace ls --removed", "@shop");
  await share();
  await run("ann", "log append sales tea -n @shop");
  await sync();
  await apart(
    () => run("ann", "namespace undo @shop"),
    () => run("bob", "namespace undo @shop"),
  );
  expect([
    (await items("bob", "@shop")).length,
    await run("bob", "counter get till -n @shop"),
  ]).toEqual([3, "111\n"]);
});

test("a member on the last release reads what an undo has restored, and does not add the count again", async () => {
  const { all, run, sync, items, create } = await annAndBob({ bob: buildRelease(lastRelease) });
  await all("ann", ...sell("tea", "tea"), "counter add till 111", "record set task title=paint");
  await create("ann", "one\n");
  await sync();
  await all(
    "bob",
    "log del sales",
    "counter del till",
    "record rm task",
    "doc del notes",
    ...sell("cake"),
  );
  await sync();
  await all("ann", "log undo sales", "counter undo till", "record undo task", "doc undo notes");
  await sync();
  await run("bob", "counter undo till");
  for (const name of ["ann", "bob"]) {
    expect((await items(name)).map(({ value }: { value: string }) => value)).toEqual([
      "tea",
      "tea",
      "cake",
    ]);
    const reads = ["counter get till", "record get task title", "doc get notes"];
    expect(await Array.fromAsync(reads, (line) => run(name, line))).toEqual([
      "111\n",
      "paint\n",
      "one\n",
    ]);
  }
});
