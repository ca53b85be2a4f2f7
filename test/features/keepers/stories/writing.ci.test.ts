/** What a writer appends, what it confirms, and what its checkpoints keep. */
import { describe, expect, test } from "vitest";
import { move, remove, save as saveNow } from "../../../../sim/folders/user.ts";
import { type Story, story, text } from "./story.ts";

/** Leaves room for entries, but for no large file. */
function fill({ vps }: Story): void {
  vps.quotaBytes = 3 * vps.disk.bytes + 6_000;
}

/** The contents of the live files in the keeper's log. */
function sealedFiles({ log }: Story): Record<string, string | undefined> {
  const witness = log();
  return Object.fromEntries(
    witness.live.flatMap(({ entry, file }) => (file ? [[entry.key, witness.contentOf(file)]] : [])),
  );
}

/** A change of access makes ann write a checkpoint. */
async function checkpoint({ allow, ann, cat, counted }: Story): Promise<void> {
  const before = counted(ann, "checkpoints");
  await allow(cat, ann.policy!.accessOf(cat.peer) === "read" ? "none" : "read", 4_000);
  expect(counted(ann, "checkpoints")).toBeGreaterThan(before);
}

test(
  "a round without changes appends nothing, and a rename uploads no block",
  story(async (world) => {
    const { ann, counted, paths, round, save, sync, wait } = world;
    await save(ann, { a: text("a", 40) });
    expect(await sync(ann)).toMatchObject({ outcome: "synced" });
    const [commits, sent] = [paths("commit"), counted(ann, "block_bytes_sent")];
    await round(ann, { isUrgent: true });
    expect(paths("commit")).toEqual(commits);
    move(ann, "a", "b");
    await wait(20_000);
    expect([sealedFiles(world), counted(ann, "block_bytes_sent")]).toEqual([
      { b: text("a", 40) },
      sent,
    ]);
  }),
);

test(
  "small files go first, and a long backlog goes in several commits of which only the last ends it",
  story(async (world) => {
    const { ann, log, paths, put, restart, save, stop, vps } = world;
    stop(vps);
    await save(ann, { large: text("large", 60), medium: text("medium", 30), small: text("small") });
    for (let at = 0; at < 8; at++) await put(ann, { [`key ${at}`]: "x".repeat(1_000) }, 0);
    const [{ vectors }, commits] = [log(), paths("commit").length];
    const sizes: number[] = [];
    world.corrupt((request, honest) => {
      if (request.kind === "append") sizes.push(log().items.length);
      return honest();
    });
    await restart(vps, 10_000);
    const { items } = log();
    expect(items.flatMap(({ entry, file }) => (file ? entry.key : []))).toEqual([
      "small",
      "medium",
      "large",
    ]);
    expect(log().vectors.slice(vectors.length)).toMatchObject([{ items: items.length }]);
    expect(log().vectors.at(-1)!.spans).not.toEqual([]);
    expect(Math.max(...sizes.map((size, at) => size - (sizes[at - 1] ?? 0)))).toBeLessThan(6);
    expect(paths("commit").length - commits).toBeGreaterThan(5);
  }),
);

describe("a full keeper", () => {
  test(
    "keeps the earlier version through a checkpoint, takes what fits, and sync says so",
    story(async (world) => {
      const { ann, exchange, log, save, sync, vps, wait } = world;
      await save(ann, { a: text("first", 2) });
      await save(ann, { a: text("second", 2) });
      fill(world);
      await save(ann, { a: text("third", 400), b: text("b") });
      const expected = { a: text("second", 2), b: text("b") };
      expect(sealedFiles(world)).toEqual(expected);
      expect(exchange(ann).status.lack).toMatchObject({ items: 1, nonFiles: 0, examples: ["a"] });
      expect(await sync(ann)).toMatchObject({
        outcome: "blocked",
        lacks: { code: "keeperFull", reason: "it is full" },
      });

      await checkpoint(world);
      expect(sealedFiles(world)).toEqual(expected);
      expect(log().items.map(({ entry }) => entry.key)).toEqual(["b", "a"]);
      expect(log().vectors).toEqual([{ spans: [], items: 2 }]);
      vps.quotaBytes = 1e6;
      await wait(70_000);
      expect(sealedFiles(world)).toEqual({ ...expected, a: text("third", 400) });
      expect(log().vectors.at(-1)!.spans).not.toEqual([]);
    }),
  );

  test(
    "takes deletions and renames in a checkpoint, even beyond its quota",
    story(async (world) => {
      const { ann, corrupt, exchange, keys, put, save, vps, wait } = world;
      await save(ann, { a: text("a", 40), b: text("b", 40) });
      await put(ann, { key: "value" });
      corrupt();
      vps.quotaBytes = vps.disk.bytes / 4;
      remove(ann, "a");
      move(ann, "b", "c");
      await put(ann, { key: undefined, other: "value" });
      await wait(20_000);
      expect([keys(vps), sealedFiles(world)]).toEqual([["c"], { c: text("b", 40) }]);
      expect(exchange(ann).status.lack).toMatchObject({ items: 1, nonFiles: 1 });
      expect(exchange(ann).status.lack.examples).toBeUndefined();
    }),
  );

  test(
    "that has no entry yet gets no commit, which would fill a new copy with nothing",
    story(async (world) => {
      const { ann, manage, paths, save, vps, wait } = world;
      await save(ann, { a: text("a", 400) });
      world.corrupt();
      vps.quotaBytes = 6_000;
      await manage(`keepers/${vps.peer}`, { on: true, removedAt: 1 }, 15_000);
      expect(paths("commit")).toEqual([]);
      await save(ann, { b: text("b") });
      await wait();
      expect(world.log().vectors).toEqual([{ spans: [], items: 1 }]);
    }),
  );
});

describe("a checkpoint", () => {
  test(
    "rewrites a pack that is a quarter dead, keeps the others, and has the writer's vector",
    story(async (world) => {
      const { ann, log, paths, save, wait } = world;
      await save(ann, { a: text("a"), b: text("b"), c: text("c") });
      const [sparse] = paths("object");
      await save(ann, { d: text("d"), e: text("e") });
      const full = paths("object").filter((path) => path !== sparse);
      remove(ann, "a");
      remove(ann, "b");
      await wait(15_000);
      await checkpoint(world);
      expect(sealedFiles(world)).toEqual({ c: text("c"), d: text("d"), e: text("e") });
      expect(paths("object")).not.toContain(sparse);
      expect(paths("object").filter((path) => full.includes(path))).not.toEqual([]);
      expect(log().vectors).toEqual([
        { spans: expect.arrayContaining([expect.anything()]), items: log().items.length },
      ]);
    }),
  );

  test(
    "takes in a commit that comes first, with its blocks",
    story(async (world) => {
      const { allow, ann, bob, cat, corrupt, counted, save, turn, wait } = world;
      await save(ann, { a: text("a") });
      await turn(bob);
      await turn(ann);
      bob.node.start();
      await wait();
      await world.put(ann, { key: "value" });
      world.damage(world.paths("commit").at(-1)!);
      // Ann's checkpoint is held up until bob has appended.
      const { promise: appended, resolve } = Promise.withResolvers<void>();
      let appends = 0;
      corrupt(async ({ kind }, honest) => {
        if (kind === "append" && ++appends === 1) await appended;
        const answer = await honest();
        if (kind === "append") resolve();
        return answer;
      });
      saveNow(bob, "b", text("b", 3));
      await world.round(ann, { verifies: true });
      expect([appends, counted(ann, "checkpoints")]).toEqual([3, 1]);
      expect(sealedFiles(world)).toEqual({ a: text("a"), b: text("b", 3) });
      await allow(cat, "read");
    }),
  );

  test(
    "lists a block that nobody here has as lost, and its author sends it again",
    story(async (world) => {
      const { ann, bob, counted, damage, exchange, files, paths, round, save, sync, turn } = world;
      await turn(bob);
      await save(bob, { a: text("a", 2) });
      world.stop(bob);
      for (const path of paths("object")) damage(path);
      await turn(ann, 10_000);
      expect([files(ann), world.keys(world.vps)]).toEqual([{}, ["a"]]);
      expect(exchange(ann).status).toMatchObject({ hasLostBlocks: true });
      await round(ann);
      expect(counted(ann, "checkpoints")).toBe(1);
      expect(await sync(ann)).not.toMatchObject({ outcome: "synced" });
      await turn(bob);
      expect(sealedFiles(world)).toEqual({ a: text("a", 2) });
      await turn(ann);
      expect([files(ann), exchange(ann).status.hasLostBlocks]).toEqual([
        { a: text("a", 2) },
        false,
      ]);
    }),
  );
});

describe("a deletion that was collected", () => {
  test(
    "before it was sent still removes the value from the log",
    story(async ({ ann, collect, keys, put, restart, stop, vps }) => {
      await put(ann, { a: "a", b: "b" });
      stop(vps);
      await put(ann, { a: undefined });
      await collect(ann);
      await restart(vps, 15_000);
      expect([keys(ann), keys(vps)]).toEqual([["b"], ["b"]]);
    }),
  );

  test(
    "after it was sent causes no checkpoint",
    story(async ({ ann, collect, counted, keys, put, vps }) => {
      await put(ann, { a: "a", b: "b" });
      await put(ann, { a: undefined });
      const before = counted(ann, "checkpoints");
      await collect(ann);
      await put(ann, { c: "c" });
      expect([keys(vps), counted(ann, "checkpoints")]).toEqual([["b", "c"], before]);
    }),
  );

  test(
    "does not come back from a log that was rolled back, and leaves that too",
    story(async ({ ann, collect, corrupt, keys, put, restart, vps }) => {
      await put(ann, { a: "a", b: "b" });
      const earlier = new Map(vps.disk.files);
      await put(ann, { a: undefined });
      await collect(ann);
      corrupt();
      vps.disk.files = earlier;
      await restart(vps, 15_000);
      expect([keys(ann), keys(vps)]).toEqual([["b"], ["b"]]);
    }),
  );
});

describe("sync", () => {
  test(
    "waits for a file that is saved just before it",
    story(async (world) => {
      saveNow(world.ann, "a", text("a", 30));
      expect(await world.sync(world.ann)).toMatchObject({ outcome: "synced" });
      expect(sealedFiles(world)).toEqual({ a: text("a", 30) });
    }),
  );

  test(
    "does not succeed while the keeper does not answer",
    story(async ({ ann, corrupt, sync }) => {
      corrupt(() => new Promise(() => undefined));
      expect(await sync(ann, 20_000)).not.toMatchObject({ outcome: "synced" });
    }),
  );

  test(
    "sends a connected author's entries at once, which a round leaves to that author",
    story(async (world) => {
      const { ann, bob, exchange, keys, meet, put, sync, turn, vps, wait } = world;
      await turn(bob);
      meet();
      await turn(ann);
      bob.node.start();
      await wait(10_000);
      await world.done(bob.keepers!.stop());
      await put(bob, { b: "b" }, 5_000);
      expect([keys(ann), keys(vps)]).toEqual([["b"], []]);
      expect(exchange(ann).status.lack).toMatchObject({ items: 1 });
      expect(exchange(ann).status.lack.code).toBeUndefined();
      expect(await sync(ann, 3_000)).toMatchObject({ outcome: "synced" });
      expect(keys(vps)).toEqual(["b"]);
    }),
  );
});
