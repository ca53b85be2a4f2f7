/** What a writer appends, what it confirms, and what its checkpoints keep. */
import { describe, expect } from "vitest";
import { move, remove, save as saveNow } from "../../../../../sim/folders/user.ts";
import { CoterieError } from "../../../../../src/core/errors.ts";
import { decodeCommit } from "../../../../../src/features/files/keepers/format/commit.ts";
import { story, text } from "./story.ts";

story("a round without changes appends nothing, and a rename uploads no block", async (world) => {
  const { ann, counted, paths, round, save, sync, wait } = world;
  await save(ann, { a: text("a", 40) });
  expect(await sync(ann)).toMatchObject({ outcome: "synced" });
  const [commits, sent] = [paths("commit"), counted(ann, "block_bytes_sent")];
  await round(ann, { isUrgent: true });
  expect(paths("commit")).toEqual(commits);
  move(ann, "a", "b");
  await wait(20_000);
  expect([world.sealedFiles(), counted(ann, "block_bytes_sent")]).toEqual([
    { b: text("a", 40) },
    sent,
  ]);
});

story("a copy is not settled while a write waits for its round", async (world) => {
  const { ann, exchange, keys, put, vps, wait } = world;
  const seen = () => [exchange(ann).status.phase, keys(vps)];
  expect(seen()).toEqual(["settled", []]);
  await put(ann, { key: "value" }, 0);
  expect(seen()).toEqual(["waiting", []]);
  await wait(1_000);
  expect(seen()).toEqual(["settled", ["key"]]);
});

story(
  "small files go first, and a long backlog goes in several commits of which only the last ends it",
  async (world) => {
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
  },
);

describe("a full keeper", () => {
  story(
    "keeps the earlier version through a checkpoint, takes what fits, and sync says so",
    async (world) => {
      const { ann, exchange, log, save, sync, vps, wait } = world;
      await save(ann, { a: text("first", 2) });
      await save(ann, { a: text("second", 2) });
      world.fill();
      await save(ann, { a: text("third", 120), b: text("b") });
      const expected = { a: text("second", 2), b: text("b") };
      expect(world.sealedFiles()).toEqual(expected);
      expect(exchange(ann).status.lack).toMatchObject({
        items: 1,
        nonFiles: undefined,
        examples: ["a"],
      });
      expect(await sync(ann)).toMatchObject({
        outcome: expect.not.stringContaining("synced"),
        lacks: { code: "keeperFull", reason: "it is full" },
      });

      await world.checkpoint();
      expect(world.sealedFiles()).toEqual(expected);
      expect(log().items.map(({ entry }) => entry.key)).toEqual(["b", "a"]);
      expect(log().vectors).toEqual([{ spans: [], items: 2 }]);
      await wait(30_000);
      expect(world.paths("commit")).toHaveLength(1);
      // Bob lacks the version that is held back, so he has nothing to hold back.
      await world.turn(world.bob);
      expect(log().vectors).toHaveLength(2);
      await world.turn(ann);
      await save(ann, { a: text("fourth", 120) });
      vps.quotaBytes = 1e6;
      await world.round(ann);
      expect(world.sealedFiles()).toEqual({ ...expected, a: text("fourth", 120) });
      expect(world.logged()).toEqual(["b", "a", "a"]);
      expect(log().vectors.at(-1)!.spans).not.toEqual([]);
    },
  );

  story("takes deletions and renames in a checkpoint, even beyond its quota", async (world) => {
    const { ann, corrupt, exchange, keys, put, save, vps, wait } = world;
    await save(ann, { a: text("a", 40), b: text("b", 40) });
    await put(ann, { key: "value" });
    corrupt();
    vps.quotaBytes = vps.disk.bytes / 4;
    remove(ann, "a");
    move(ann, "b", "c");
    await put(ann, { key: undefined, other: "value" });
    await wait(20_000);
    expect([keys(vps), world.sealedFiles()]).toEqual([["c"], { c: text("b", 40) }]);
    expect(exchange(ann).status.lack).toMatchObject({ items: 1, nonFiles: 1 });
    expect(exchange(ann).status.lack.examples).toBeUndefined();
  });

  for (const change of ["replaced", "deleted"]) {
    story(
      `whose disk refuses a checkpoint gets none for each save; a ${change} file`,
      async (world) => {
        const { ann, corrupt, put, save, vps, wait } = world;
        await world.keepHistory(0);
        await save(ann, { a: text("a", 40) });
        let checkpoints = 0;
        corrupt(async (request, honest) => {
          const { place } = world.exchange(ann);
          const commit = request.kind === "append" ? decodeCommit(place, request.bytes) : undefined;
          const isCheckpoint =
            request.kind === "put"
              ? request.isForCheckpoint
              : commit !== undefined && "isCheckpoint" in commit && commit.isCheckpoint;
          if (!isCheckpoint) return honest();
          checkpoints++;
          await vps.node.process!.clock.sleep(200);
          throw new CoterieError("UNREACHABLE", "the channel ended before the answer");
        });
        if (change === "replaced") await save(ann, { a: text("b") });
        vps.quotaBytes = vps.disk.bytes / 4;
        if (change === "deleted") remove(ann, "a");
        await wait();
        checkpoints = 0;
        for (let count = 0; count < 30; count++) await put(ann, { key: `${count}` });
        expect(checkpoints).toBeGreaterThan(0);
        expect(checkpoints).toBeLessThanOrEqual(5);
        corrupt();
        vps.quotaBytes = 1e6;
        await wait(90_000);
        expect(world.keys(vps)).toEqual(change === "deleted" ? ["key"] : ["a", "key"]);
      },
    );
  }

  story(
    "that has no entry yet gets no commit, which would fill a new copy with nothing",
    async (world) => {
      const { ann, manage, paths, save, vps, wait } = world;
      await save(ann, { a: text("a", 120) });
      world.corrupt();
      vps.quotaBytes = 6_000;
      await manage(`keepers/${vps.peer}`, { on: true, removedAt: 1 }, 15_000);
      expect(paths("commit")).toEqual([]);
      await save(ann, { b: text("b") });
      await wait();
      expect(world.log().vectors).toEqual([{ spans: [], items: 1 }]);
    },
  );
});

describe("a deletion that was collected", () => {
  story("in the middle of an upload still removes the value from the log", async (world) => {
    const { ann, collect, keys, put, vps, wait } = world;
    await put(ann, { a: "a" });
    const { promise, resolve } = Promise.withResolvers<void>();
    const { contents } = ann.folder!;
    const original = { ...contents };
    contents.read = (hashes) => promise.then(() => original.read(hashes));
    saveNow(ann, "large", text("large", 40));
    await wait(2_000);
    await put(ann, { a: undefined }, 0);
    await collect(ann);
    await put(ann, { later: "value" }, 20_000);
    const seen: string[] = [];
    world.corrupt((_, honest) => {
      seen.push(keys(vps).join());
      return honest();
    });
    resolve();
    await wait(10_000);
    // A later checkpoint for garbage would hide the fault.
    expect(seen).not.toContain("a,large,later");
    expect(keys(vps)).toEqual(["large", "later"]);
  });

  story("while the log was empty holds nothing up", async (world) => {
    const { ann, collect, keys, manage, put, round, vps } = world;
    world.corrupt();
    vps.quotaBytes = 0;
    await manage(`keepers/${vps.peer}`, { on: true, removedAt: 1 }, 15_000);
    await put(ann, { a: "a", b: "b" });
    await put(ann, { a: undefined });
    await collect(ann);
    vps.quotaBytes = 1e6;
    expect(await round(ann)).toMatchObject({ failure: undefined });
    expect(keys(vps)).toEqual(["b"]);
  });

  story("does not hold up a reader, which cannot replace the log", async (world) => {
    const { ann, cat, collect, keys, meet, put, restart, round, stop, vps, wait } = world;
    await put(ann, { a: "a", b: "b" });
    meet();
    await restart(cat, 10_000);
    stop(vps);
    await put(ann, { a: undefined });
    await collect(ann);
    await put(ann, { b: "later" });
    await wait(40_000);
    stop(ann);
    await collect(cat);
    await restart(vps, 15_000);
    expect([keys(cat), (await round(cat)).failure]).toEqual([["b"], undefined]);
  });

  story("is known to a copy that only the keeper has filled", async (world) => {
    const { admit, allow, ann, bob, collect, keys, put, turn, vps } = world;
    await put(ann, { a: "a", b: "b" });
    await turn(bob);
    await turn(ann);
    await put(ann, { a: undefined });
    await collect(ann);
    const dan = await admit();
    await allow(dan, "write");
    expect(world.logged()).toEqual(["b"]);
    await turn(dan);
    expect(dan.held!.sync.deletions.knowsCollected).toBe(true);
    await turn(bob);
    expect(keys(vps)).toEqual(["a", "b"]);
    await turn(dan, 10_000);
    await turn(bob);
    expect([keys(bob), keys(vps)]).toEqual([["b"], ["b"]]);
  });

  story(
    "before it was sent still removes the value from the log",
    async ({ ann, collect, keys, put, restart, stop, vps }) => {
      await put(ann, { a: "a", b: "b" });
      stop(vps);
      await put(ann, { a: undefined });
      await collect(ann);
      await restart(vps, 15_000);
      expect([keys(ann), keys(vps)]).toEqual([["b"], ["b"]]);
    },
  );

  story(
    "after it was sent causes no checkpoint",
    async ({ ann, collect, counted, keys, put, vps }) => {
      await put(ann, { a: "a", b: "b" });
      await put(ann, { a: undefined });
      const before = counted(ann, "checkpoints");
      await collect(ann);
      await put(ann, { c: "c" });
      expect([keys(vps), counted(ann, "checkpoints")]).toEqual([["b", "c"], before]);
    },
  );

  story(
    "does not come back from a log that was rolled back, and leaves that too",
    async ({ ann, collect, corrupt, keys, log, put, round, restart, vps }) => {
      await put(ann, { a: "a", b: "b" });
      const earlier = new Map(vps.disk.files);
      await put(ann, { a: undefined });
      await collect(ann);
      corrupt();
      vps.disk.files = earlier;
      await restart(vps, 15_000);
      expect([keys(ann), keys(vps)]).toEqual([["b"], ["b"]]);
      expect(log().items.filter(({ entry }) => entry.body)).toHaveLength(1);
      expect(await round(ann)).toMatchObject({ failure: undefined });
    },
  );
});

describe("sync", () => {
  story("waits for the new path of a file that is renamed before it was sent", async (world) => {
    const { ann, before, keys, save, sync, vps } = world;
    vps.quotaBytes = vps.disk.bytes;
    await save(ann, { a: text("a") });
    await world.wait(12_000);
    const { clock } = ann.node.process!;
    // The folder publishes the old path's deletion, and waits for the new path to rest.
    before("state", async () => {
      move(ann, "a", "b");
      for (let left = 40; left > 0; left--)
        clock.after(200 * left, () => saveNow(ann, "b", text("a")));
      await clock.sleep(4_500);
      expect(keys(ann)).toEqual([]);
      vps.quotaBytes = 1e6;
    });
    expect(await sync(ann, 40_000)).toMatchObject({ outcome: "synced" });
    expect(keys(vps)).toEqual(["b"]);
  });

  story("waits for a file that is saved just before it", async (world) => {
    saveNow(world.ann, "a", text("a", 30));
    expect(await world.sync(world.ann)).toMatchObject({ outcome: "synced" });
    expect(world.sealedFiles()).toEqual({ a: text("a", 30) });
  });

  story("does not succeed while the keeper does not answer", async ({ ann, corrupt, sync }) => {
    corrupt(() => new Promise(() => undefined));
    expect(await sync(ann, 20_000)).not.toMatchObject({ outcome: "synced" });
  });

  story(
    "sends a connected author's entries at once, which a round leaves to that author",
    async (world) => {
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
    },
  );
});

story("the large file of a batch waits for the small files of other batches", async (world) => {
  const { ann, logged, manage, save, vps, wait } = world;
  await save(ann, { "x/large": text("large", 60), "x/small": text("small") });
  move(ann, "x", "y");
  await wait(15_000);
  await save(ann, { other: text("other", 5) });
  await manage(`keepers/${vps.peer}`, { on: true, removedAt: 1 }, 20_000);
  expect(logged().filter((key) => /^y\/|other/.test(key))).toEqual(["y/small", "other", "y/large"]);
});

describe("no commit has the vector", () => {
  story("if the last block of one batch has filled it before the next", async (world) => {
    const { ann, keys, round, save, vps } = world;
    vps.quotaBytes = vps.disk.bytes;
    await save(ann, { a: text("a", 2) });
    await save(ann, { b: text("b", 7) });
    await save(ann, { c: text("c", 8) });
    vps.quotaBytes = 1e6;
    await round(ann);
    expect(keys(vps)).toEqual(["a", "b", "c"]);
  });

  story("while a long backlog waits for its next try", async ({ ann, fill, keys, put, vps }) => {
    fill();
    for (let at = 0; at < 17; at++) await put(ann, { [`held ${at}`]: "x".repeat(4_000) }, 0);
    for (const key of ["a", "b", "c"]) await put(ann, { [key]: key }, 700);
    expect(keys(vps)).toEqual(["a", "b", "c"]);
  });
});

story("a log whose upload has stopped for lack of room can still fill a copy", async (world) => {
  const { ann, appendOnly, corrupt, log, manage, save, vps, wait } = world;
  await save(ann, { small: text("small"), large: text("large", 120) });
  await wait(15_000);
  appendOnly(1);
  await manage(`keepers/${vps.peer}`, { on: true, removedAt: 1 }, 15_000);
  expect(log().vectors).toEqual([]);
  world.fill();
  corrupt();
  await wait(40_000);
  expect(log().vectors).toEqual([{ spans: [], items: 1 }]);
});

describe("a refused commit", () => {
  story("is tried again as it is after another writer's", async (world) => {
    const { ann, before, bob, commitBy, counted, save, sealedFiles, send } = world;
    before("append", () => send(bob, { kind: "append", bytes: commitBy(bob) }));
    await save(ann, { a: text("a") });
    expect([sealedFiles(), counted(ann, "block_bytes_sent")]).toEqual([{ a: text("a") }, 64]);
  });

  story("is begun anew after a checkpoint, which may have dropped its blocks", async (world) => {
    const { ann, before, bob, commitBy, save, sealedFiles, send } = world;
    await save(ann, { a: text("a") });
    await save(ann, { a: "" });
    const bytes = commitBy(bob, { isCheckpoint: true, records: world.recordsOf(ann) });
    before("append", () => send(bob, { kind: "append", bytes }));
    await save(ann, { b: text("a") });
    expect(sealedFiles()).toEqual({ b: text("a") });
  });

  story("is begun anew if its uploads are gone", async (world) => {
    const { ann, before, save, sealedFiles, send } = world;
    before("append", () => send(ann, { kind: "state", beginsRound: true }));
    await save(ann, { a: text("a") });
    expect(sealedFiles()).toEqual({ a: text("a") });
  });
});

describe("a version whose content is not here", () => {
  story("is no loss if this node never had the file", async (world) => {
    const { admit, allow, ann, keys, meet, restart, round, save, stop, turn, vps } = world;
    const dan = await admit("partial");
    await allow(dan, "write");
    await turn(dan);
    meet();
    stop(vps);
    await restart(ann, 10_000);
    await save(ann, { a: text("a") });
    stop(ann);
    await restart(vps, 15_000);
    expect([keys(dan), keys(vps)]).toEqual([["a"], []]);
    expect(await round(dan)).toMatchObject({ failure: undefined, lack: { items: 0 } });
  });

  story("is lacking if it is this node's own", async (world) => {
    const { ann, fill, round, save, vps } = world;
    fill();
    await save(ann, { a: text("a", 120) });
    vps.quotaBytes = 1e6;
    ann.folder!.contents.read = async (hashes) => hashes.map(() => undefined);
    expect(await round(ann)).toMatchObject({ lack: { items: 1, code: "noContent" } });
  });
});
