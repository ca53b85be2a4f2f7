/** Spares hide the damage of one file, and a log that was never read is not replaced. */
import { expect } from "vitest";
import { recoverFromKeepers } from "../../../../../src/features/files/keepers/manage.ts";
import { spareOf } from "../../../../../src/features/files/keepers/server/spares.ts";
import { story, text } from "./story.ts";

const { signal } = new AbortController();

for (const twin of [(path: string) => path, spareOf])
  story(`the keeper repairs ${twin("a commit or segment")} from its twin`, async (world) => {
    const { ann, cat, corrupt, incidentOf, keys, put, turn, vps } = world;
    await put(ann, { long: "x".repeat(1_000) });
    const before = new Map(vps.disk.files);
    corrupt();
    for (const path of before.keys().filter((each) => before.has(spareOf(each))))
      vps.disk.files.set(twin(path), before.get(path)!.with(9, before.get(path)![9]! ^ 1));
    await turn(cat);
    await world.round(cat, { verifies: true });
    await world.wait();
    expect([keys(cat), incidentOf(cat)]).toEqual([["long"], undefined]);
    for (const [path, bytes] of before) expect(vps.disk.files.get(path)).toEqual(bytes);
  });

story(
  "a recovery from a damaged log deletes nothing, and takes the rest once that is put back",
  async (world) => {
    const { admit, allow, ann, damage, done, files, paths, restart, save, stop, turn, vps } = world;
    const dan = await admit();
    await allow(dan, "write", 4_000);
    await save(ann, { a: text("a") });
    const commit = paths("commit").at(-1)!;
    await save(ann, { b: text("b") });
    stop(ann);
    const before = new Map(vps.disk.files);
    damage(commit);
    await restart(vps);
    await turn(dan);
    const recover = () => done(recoverFromKeepers(dan.context, dan.policy!, [], signal));
    expect(await recover()).toMatchObject({ isUnreadable: true });
    await world.wait();
    await save(dan, { c: text("c") });
    expect(Object.keys(files(dan))).toEqual(["b", "c"]);
    expect([...before.keys()].filter((path) => !vps.disk.files.has(path))).toEqual([]);
    expect(await world.sync(dan)).not.toMatchObject({ outcome: "synced" });

    world.overwrite(commit, before.get(commit));
    await restart(vps);
    expect(await recover()).toMatchObject({ isUnreadable: false, lostFiles: [] });
    await world.wait();
    const all = { a: text("a"), b: text("b"), c: text("c") };
    expect([files(dan), world.sealedFiles(), world.log().defects]).toEqual([all, all, []]);
  },
);

story(
  "a damaged log stays while it may have the only version of a file that is held back",
  async (world) => {
    const { ann, damage, paths, restart, round, save, sealedFiles, vps } = world;
    await save(ann, { a: text("first") });
    const commit = paths("commit").at(-1)!;
    ann.machine.isMetered = true;
    await save(ann, { a: text("second") });
    damage(commit);
    await restart(vps);
    expect([(await round(ann)).failure?.code, paths("commit").includes(commit)]).toEqual([
      "meteredUpload",
      true,
    ]);
    ann.machine.isMetered = false;
    await round(ann);
    expect([sealedFiles(), await world.past(ann)]).toEqual([{ a: text("second") }, ["a: first"]]);
  },
);

story("a damaged log of another branch is read before it is replaced", async (world) => {
  const { ann, bob, corrupt, damage, keys, paths, put, restart, stop, turn, vps } = world;
  await turn(bob);
  await turn(ann);
  const earlier = new Map(vps.disk.files);
  for (const key of ["a", "b"]) await put(ann, { [key]: key });
  stop(ann);
  corrupt();
  vps.disk.files = earlier;
  await restart(vps);
  await turn(bob);
  for (const key of ["c", "d"]) await put(bob, { [key]: key });
  stop(bob);
  const commit = paths("commit").at(-1)!;
  damage(commit);
  await restart(vps);
  await turn(ann);
  expect([keys(ann), paths("commit").includes(commit)]).toEqual([["a", "b", "c"], true]);
});

story("the keeper restores a missing spare at its start", async (world) => {
  const { ann, corrupt, paths, put, restart, stop, vps } = world;
  await put(ann, { long: "x".repeat(1_000) });
  stop(ann);
  // The first start scrubs the copy, which the next one need not.
  await restart(vps);
  const spare = paths("object")
    .map(spareOf)
    .find((path) => vps.disk.files.has(path))!;
  corrupt();
  vps.disk.files.delete(spare);
  await restart(vps);
  expect(vps.disk.files.has(spare)).toBe(true);
});

for (const deletion of ["sent", "missed"])
  story(
    `a writer appends to a log with a gap that it has not read, and vouches for nothing: a ${deletion} deletion`,
    async (world) => {
      const {
        ann,
        bob,
        collect,
        incidentOf,
        log,
        overwrite,
        paths,
        put,
        restart,
        stop,
        turn,
        vps,
      } = world;
      await put(ann, { gone: "1" });
      await turn(bob);
      for (const key of ["a", "b"]) await put(bob, { [key]: key });
      stop(bob);
      const missing = paths("commit").at(-2)!;
      const before = new Map(vps.disk.files);
      overwrite(missing);
      await restart(vps);
      await turn(ann);
      expect([incidentOf(ann), world.exchange(ann).status.damage]).toEqual(["damaged", "unread"]);
      if (deletion === "missed") stop(vps);
      await put(ann, { gone: undefined });
      await collect(ann);
      if (deletion === "missed") await restart(vps);
      await restart(ann);
      await put(ann, { later: "1" });
      for (const path of [missing, spareOf(missing)]) vps.disk.files.set(path, before.get(path)!);
      const { items, vectors } = log();
      expect(items.map(({ entry }) => entry.key)).toEqual([
        "gone",
        "a",
        "b",
        ...(deletion === "sent" ? ["gone"] : []),
        "later",
      ]);
      expect(vectors.filter((each) => each.items > 3 && each.spans.length > 0)).toEqual([]);
    },
  );

story("a checkpoint yields to a damaged commit that arrives while it is made", async (world) => {
  const { allow, ann, before, bob, cat, commitBy, damage, paths, put, send } = world;
  await put(ann, { a: "1" });
  const [first] = paths("commit");
  before("append", async () => {
    await send(bob, { kind: "append", bytes: commitBy(bob) });
    damage(paths("commit").at(-1)!);
  });
  await allow(cat, "none", 10_000);
  expect([paths("commit")[0], world.exchange(ann).status.damage]).toEqual([first, "unread"]);
});

story(
  "a checkpoint does not drop the predecessor of a held file with its damaged segment",
  async (world) => {
    const { allow, ann, cat, damage, paths, restart, save, stop, vps } = world;
    stop(vps);
    await save(ann, Object.fromEntries(Array.from("abcdef", (name) => [name, text(name)])));
    await restart(vps, 10_000);
    const segments = paths("object").filter((path) => vps.disk.files.has(spareOf(path)));
    ann.machine.isMetered = true;
    await save(
      ann,
      Object.fromEntries(Array.from("abcdef", (name) => [name, text(`new ${name}`)])),
    );
    const [first] = paths("commit");
    for (const segment of segments) damage(segment);
    await allow(cat, "none", 10_000);
    expect([segments.length > 0, paths("commit")[0]]).toEqual([true, first]);
  },
);

for (const log of ["whole", "damaged"])
  story(`a recovery from a ${log} log names the file whose block is damaged`, async (world) => {
    const { ann, bob, damage, done, paths, restart, save, stop, turn, vps } = world;
    await save(ann, { a: text("a") });
    const [pack] = paths("object").filter((path) => world.log().packs.has(path.slice(-64)));
    await save(ann, { b: text("b") });
    const commit = paths("commit").at(-1)!;
    await save(ann, { c: text("c") });
    damage(pack!);
    if (log === "damaged") {
      stop(ann);
      damage(commit);
      await restart(vps);
    }
    await turn(bob);
    const { lostFiles } = await done(recoverFromKeepers(bob.context, bob.policy!, [], signal));
    expect(lostFiles).toEqual(["a"]);
  });

story("a change of access deletes no pack, even without history", async (world) => {
  const { ann, checkpoint, keepHistory, paths, save } = world;
  await keepHistory(0);
  await save(ann, { a: text("first") });
  await save(ann, { a: text("second") });
  const packs = paths("object");
  await checkpoint();
  expect(paths("object")).toEqual(expect.arrayContaining(packs));
});
