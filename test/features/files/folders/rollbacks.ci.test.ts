/** A machine goes back to a snapshot, and has forgotten versions that the others have. */
import { describe, expect, test, vi } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { liveVersions } from "../../../../src/features/files/folders/store/versions.ts";
import { group, withoutTags } from "./sim-of-test.ts";

type Group = Awaited<ReturnType<typeof group>>;

test("a store that is put back after a power cut brings no deleted file back", async () => {
  const { ann, bob, settle, trees, world } = await group({ a: "a" });
  const rows = [...bob.store.rows()];
  save(bob, "x", "deleted by ann");
  await settle();
  await restart({ settle, world }, bob);
  save(bob, "b", "b");
  await settle();
  // The power cut takes all that it can from the journal, which has a flushed part and an unflushed one.
  const draws = vi.spyOn(world.prng, "below").mockReturnValue(0);
  bob.crash("power");
  draws.mockRestore();
  bob.replaceStore(rows);
  remove(ann, "x");
  await settle();
  world.start(bob);
  await settle();
  for (const tree of trees()) expect(tree).toEqual({ a: "a", b: "b" });
});

async function restart({ settle, world }: Pick<Group, "settle" | "world">, machine: Machine) {
  void machine.stop();
  await settle();
  world.start(machine);
  await settle();
}

/** Saves each text in turn. Undefined deletes the file. */
async function edit({ settle }: Group, machine: Machine, ...texts: (string | undefined)[]) {
  for (const text of texts) {
    if (text === undefined) remove(machine, "f.md");
    else save(machine, "f.md", text);
    await settle();
  }
}

/** Ann's whole disk returns to what it was before `forgotten`, and she starts out of reach. */
async function rollBack(all: Group, forgotten: () => Promise<void>) {
  const { ann, settle, world } = all;
  const [rows, files] = [[...ann.store.rows()], ann.files.clone()];
  await forgotten();
  ann.crash("kill");
  ann.store.replaceRows(rows);
  ann.files.root = files;
  ann.side = 1;
  world.start(ann);
  await settle();
}

/** Returns the tree on which all machines agree. */
function agreed({ trees }: Group) {
  const [first, ...others] = trees();
  for (const other of others) expect(other).toEqual(first);
  return withoutTags(first!);
}

describe("after a rollback of the whole disk", () => {
  const copy = { "f.conflict.md": "forgotten" };

  test.for([
    { texts: ["new"], tree: { ...copy, "f.md": "new" } },
    { texts: ["draft", "new"], tree: { ...copy, "f.md": "new" } },
    { texts: [undefined], tree: { "f.md": "forgotten" } },
    { texts: ["draft", undefined], tree: copy },
    { texts: [undefined, "new"], tree: { ...copy, "f.md": "new" } },
  ])("the forgotten version outlives the saves $texts", async ({ texts, tree }) => {
    const all = await group({ "f.md": "old" }, {}, {}, {});
    await rollBack(all, () => edit(all, all.ann, "forgotten"));
    await edit(all, all.ann, ...texts);
    await all.meet();
    expect(agreed(all)).toEqual(tree);
    await edit(all, all.ann, "later");
    expect(agreed(all)).toEqual({ ...(texts.some(Boolean) && copy), "f.md": "later" });
  });

  test("a forgotten new file is kept too", async () => {
    const all = await group({});
    await rollBack(all, () => edit(all, all.ann, "forgotten"));
    await edit(all, all.ann, "draft", "new");
    await all.meet();
    expect(agreed(all)).toEqual({ ...copy, "f.md": "new" });
  });

  test("a member makes the copy after further starts, and after edits by others", async () => {
    const all = await group({ "f.md": "old" }, {}, {}, {});
    const { ann, bob, carl, world } = all;
    carl.side = 2;
    await rollBack(all, () => edit(all, ann, "forgotten"));
    save(ann, "other", "other");
    for (const text of ["one", "two", "three"]) {
      await restart(all, ann);
      await edit(all, ann, text);
    }
    carl.side = 1;
    world.connectionsChanged();
    await all.settle();
    await edit(all, carl, "new");
    expect(treeOf(bob)).toEqual({ "f.md": "forgotten" });
    await all.meet();
    expect(agreed(all)).toEqual({ ...copy, "f.md": "new", other: "other" });
  });

  test("a forgotten version that has beaten a deletion is kept too", async () => {
    const all = await group({ "f.md": "old" });
    await rollBack(all, () =>
      all.apart(
        () => edit(all, all.bob, undefined),
        () => edit(all, all.ann, "forgotten"),
      ),
    );
    await edit(all, all.ann, "draft", "new");
    await all.meet();
    expect(agreed(all)).toEqual({ ...copy, "f.md": "new" });
  });

  test("no merge takes the forgotten lines for lines that the user has removed", async () => {
    const text = (...lines: string[]) => lines.join("\n-\n=\n-\n");
    const all = await group({ "f.md": text("a", "b", "c") });
    await rollBack(all, () => edit(all, all.ann, text("forgotten", "b", "c")));
    await edit(all, all.bob, text("forgotten", "bob", "c"));
    await edit(all, all.ann, text("a", "b", "draft"), text("a", "b", "new"));
    await all.meet();
    expect(agreed(all)).toEqual({
      "f.md": text("a", "b", "new"),
      "f.conflict.md": text("forgotten", "bob", "c"),
    });
  });

  test("a single save leaves the forgotten version live for a member that is away", async () => {
    const all = await group({ "f.md": "old" }, {}, {}, { mayWrite: false });
    await rollBack(all, () => edit(all, all.ann, "forgotten"));
    await edit(all, all.ann, "new");
    all.bob.crash("kill");
    await all.meet();
    expect(liveVersions(all.ann.running!.state, "f.md")).toHaveLength(2);
  });
});

test("daily starts out of reach cause no copy, and the entry stops growing", async () => {
  const all = await group({ "f.md": "old" }, {}, {}, {});
  const { ann, carl } = all;
  const days = folderLimits.blindSpotsMax + 4;
  for (let day = 0; day < days; day++) {
    ann.side = 1;
    if (day === 3) carl.crash("kill");
    await restart(all, ann);
    await edit(all, ann, `morning ${day}`, `evening ${day}`);
    if (day % 2 === 0) await all.meet();
  }
  all.world.start(carl);
  await all.meet();
  expect(agreed(all)).toEqual({ "f.md": `evening ${days - 1}` });
  const [{ vector, blindSpots } = {}] = liveVersions(ann.running!.state, "f.md");
  expect(Object.keys(vector!)).toHaveLength(1);
  expect(blindSpots).toHaveLength(folderLimits.blindSpotsMax);

  await rollBack(all, () => edit(all, ann, "forgotten"));
  await edit(all, ann, "draft", "new");
  await all.meet();
  expect(agreed(all)).toEqual({ "f.md": "new", "f.conflict.md": "forgotten" });
});
