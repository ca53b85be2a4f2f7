/** A file that is back in sight but has to wait keeps its base: what its user does meanwhile counts. */
import { expect, test } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { group, problemsOf } from "./sim-of-test.ts";

const retryMs = 120_000;

function saveWithOldTime(machine: Machine, path: string, data: string) {
  save(machine, path, data, "by rename");
  machine.files.setMtime(path, 1_000);
}

/** Ann has lifted a rule, and Bob has yet to confirm that. */
async function unconfirmed(rule: string) {
  const all = await group({ "d/x": "old" });
  for (const text of [rule, "other"]) {
    save(all.ann, ".coterieignore", text);
    await all.settle();
  }
  expect(problemsOf(all.bob)).toHaveProperty(["d/x"]);
  const confirm = (machine = all.bob) =>
    Promise.all([machine.running!.engine.confirm(), all.settle()]);
  await confirm(all.ann);
  return { ...all, confirm };
}

test.each([
  ["x", "d/x"],
  ["d/", "d"],
])("once %s is no longer ignored, deleting %s is sent when confirmed", async (rule, path) => {
  const { ann, bob, confirm, settle, trees, world } = await unconfirmed(rule);
  bob.crash("kill");
  remove(bob, path);
  const tree = treeOf(bob);
  world.start(bob);
  await settle();
  expect(treeOf(ann)).toMatchObject({ "d/x": "old" });
  await confirm();
  expect(trees()).toEqual([tree, tree]);
});

test("a file that is removed during the first look after its rule has gone stays deleted", async () => {
  const { ann, bob, settle, trees } = await group({ x: "old" });
  save(ann, ".coterieignore", "x");
  await settle();
  const { engine } = ann.running!;
  ann.beforeCall = (call, [path]) => {
    if (call !== "stat" || path !== "x" || engine.isIgnored("x")) return;
    ann.beforeCall = () => undefined;
    remove(ann, "x");
  };
  save(ann, ".coterieignore", "other");
  await settle();
  await Promise.all([engine.confirm(), bob.running!.engine.confirm(), settle()]);
  expect(trees().map(Object.keys)).toEqual([[".coterieignore"], [".coterieignore"]]);
});

test("a file that is ignored once more can again be removed to free space", async () => {
  const { ann, bob, confirm, settle, trees } = await unconfirmed("x");
  save(ann, ".coterieignore", "x");
  await settle();
  remove(bob, "d/x");
  save(ann, ".coterieignore", "other");
  await settle();
  await confirm(ann);
  await confirm();
  expect(trees()).toMatchObject([{ "d/x": "old" }, { "d/x": "old" }]);
});

test.each(["rollback", "leave"])(
  "a file that another spelling hides after a %s can be replaced by an older one",
  async (absence) => {
    const { bob, settle, trees, world } = await group({});
    const rows = [...bob.store.rows()];
    save(bob, "e\u0301", "old");
    await settle();
    await Promise.all([absence === "leave" ? world.leave(bob) : bob.stop(), settle()]);
    if (absence === "rollback") bob.replaceStore(rows);
    saveWithOldTime(bob, "\u00e9", "new");
    world.start(bob);
    await settle();
    remove(bob, "e\u0301");
    await world.run(retryMs);
    expect(trees()).toEqual([{ "\u00e9": "new" }, { "\u00e9": "new" }]);
  },
);

test.each([
  ["deleted", (bob: Machine) => remove(bob, "x"), {}],
  ["replaced by an older one", (bob: Machine) => saveWithOldTime(bob, "x", "new"), { x: "new" }],
])("a file that waits for an absent writer can be %s", async (_, change, tree) => {
  const { ann, bob, carl, meet, settle, trees, world } = await group({}, {}, {}, {});
  carl.side = 1;
  save(ann, "x", "old");
  await settle();
  await Promise.all([world.leave(bob), settle()]);
  bob.side = 1;
  world.start(bob);
  await settle();
  change(bob);
  await settle();
  await meet();
  expect(trees()).toEqual([tree, tree, tree]);
});

test("a version whose arrival was interrupted is no edit when the directory is joined again", async () => {
  const { ann, bob, settle, trees } = await group({ x: "first" });
  const { files } = bob;
  const { root } = files;
  bob.beforeCall = () => {
    if (treeOf(bob)["x"] !== "second") return;
    files.flushDirectories();
    files.root = files.create("directory"); // The disk is unplugged.
  };
  save(ann, "x", "second");
  await settle();
  expect(bob.running!.index.intents.get("x")).toBeDefined();
  remove(ann, "x");
  await settle();
  bob.beforeCall = () => {};
  files.root = root;
  const marker = files.list(".coterie").find((name) => name.startsWith("id-"));
  remove(bob, `.coterie/${marker}`);
  await Promise.all([bob.running!.engine.confirm({ rejoin: true }), settle()]);
  expect(trees()).toEqual([{}, {}]);
});

test("an old copy that waits past the first scan stays deleted, even without a journal", async () => {
  const { ann, bob, confirm, settle, trees } = await unconfirmed("x");
  remove(ann, "d/x");
  await settle();
  for (const name of bob.files.list(".coterie"))
    if (/^(?:id|journal)-/.test(name)) remove(bob, `.coterie/${name}`);
  bob.running!.engine.rescan();
  await settle();
  await Promise.all([bob.running!.engine.confirm({ rejoin: true }), settle()]);
  expect(problemsOf(bob)).toHaveProperty(["d/x"]);
  await confirm();
  expect(trees().map((tree) => tree["d/x"])).toEqual([undefined, undefined]);
});
