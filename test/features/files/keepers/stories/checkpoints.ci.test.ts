/** What a checkpoint keeps, and how it repairs packs. */
import { describe, expect } from "vitest";
import { remove, save as saveNow } from "../../../../../sim/folders/user.ts";
import type { Member } from "../../../../../sim/keepers/member.ts";
import { BinaryWriter, encodeUtf8 } from "../../../../../src/core/codec.ts";
import { counterAdd } from "../../../../../src/crdt/counter.ts";
import { logAppend, logDelete } from "../../../../../src/crdt/log.ts";
import { multiValueWrite } from "../../../../../src/crdt/multi-value.ts";
import { scopeNamespace } from "../../../../../src/private-namespaces/genesis.ts";
import { type Story, story, text } from "./story.ts";

const valueOf = (value: string) => ({ kind: "text", bytes: encodeUtf8(value) }) as const;
const multi = ({ held }: Member, value: string) =>
  multiValueWrite(held!.current.state, scopeNamespace, "multi", valueOf(value));

/** Afterwards the keeper takes only deletions and checkpoints. */
function overfill({ corrupt, vps }: Story): void {
  corrupt();
  vps.quotaBytes = vps.disk.bytes / 4;
}

/** Saves the files while the keeper is down, so that they share a pack. */
async function saveTogether({ ann, restart, save, stop, vps }: Story, ...paths: string[]) {
  stop(vps);
  await save(ann, Object.fromEntries(paths.map((path) => [path, text(path)])));
  await restart(vps, 10_000);
}

story(
  "only for garbage, it rewrites a pack that is a quarter dead, and it has the vector",
  async (world) => {
    const { ann, checkpoint, log, paths, sealedFiles, wait } = world;
    await saveTogether(world, "a", "b", "c");
    const earlier = paths("object");
    await saveTogether(world, "d", "e");
    const later = paths("object").filter((path) => !earlier.includes(path));
    remove(ann, "a");
    await wait(15_000);
    const packs = [...log().packs];
    await checkpoint();
    expect(log().packs).toEqual(new Set(packs));
    await world.keepHistory(0);
    expect(sealedFiles()).toEqual({ b: text("b"), c: text("c"), d: text("d"), e: text("e") });
    expect(paths("object").filter((path) => earlier.includes(path))).toEqual([]);
    expect(paths("object").filter((path) => later.includes(path))).toHaveLength(1);
    expect(log().vectors).toMatchObject([{ items: log().items.length }]);
    expect(log().vectors[0]!.spans).not.toEqual([]);
  },
);

story("a writer with a part of the files takes the other blocks from the keeper", async (world) => {
  const { admit, allow, ann, checkpoint, done, sealedFiles, wait } = world;
  const dan = await admit("partial");
  await allow(dan, "write");
  const kept = ["a", "secret-dir/b", "z"];
  await saveTogether(world, ...kept, "dead 1", "dead 2");
  remove(ann, "dead 1");
  remove(ann, "dead 2");
  dan.node.start();
  await wait(15_000);
  await done(ann.keepers!.stop());
  await checkpoint();
  await world.keepHistory(0);
  expect(sealedFiles()).toEqual(Object.fromEntries(kept.map((path) => [path, text(path)])));
  expect(world.counted(dan, "block_bytes_sent")).toBe(3 * 64);
});

story("it takes in a commit that comes first, with its blocks", async (world) => {
  const { ann, before, bob, collect, counted, keys, put, restart, stop, vps } = world;
  await put(ann, { deleted: "value" });
  await restart(bob);
  stop(vps);
  await put(ann, { deleted: undefined });
  await collect(ann);
  const checkpoints = counted(ann, "checkpoints");
  before("append", () => {
    saveNow(bob, "b", text("b"));
    return vps.node.process!.clock.sleep(3_500);
  });
  await restart(vps, 20_000);
  expect([keys(vps), world.sealedFiles()]).toEqual([["b"], { b: text("b") }]);
  expect(counted(bob, "block_bytes_sent")).toBe(64);
  expect(counted(ann, "checkpoints")).toBeGreaterThan(checkpoints);
});

story("it does not let an unfinished first upload fill a copy", async (world) => {
  const { admit, allow, ann, appendOnly, log, manage, round, save, turn, vps, wait } = world;
  const dan = await admit();
  await save(ann, { small: text("small"), large: text("large", 100) });
  appendOnly(1);
  await manage(`keepers/${vps.peer}`, { on: true, removedAt: 1 }, 15_000);
  await allow(dan, "write");
  appendOnly(1);
  await wait(40_000);
  expect([world.paths("commit").length, log().vectors]).toEqual([1, []]);
  world.stop(ann);
  world.corrupt();
  await turn(dan);
  expect(dan.held!.current.isReady).toBe(false);
  // When no holder is left, that is all there is.
  await round(dan, { recovery: { seeds: [], formerWriters: new Set() } });
  await wait();
  expect(world.files(dan)).toEqual({ small: text("small") });
});

describe("for an entry that is held back, it keeps", () => {
  story(
    "only the latest one that this replaces, in whatever order the log has them",
    async (world) => {
      const { ann, ask, bob, checkpoint, commitBy, log, put, recordsOf } = world;
      await put(ann, { a: "first" });
      const first = recordsOf(ann);
      await put(ann, { a: "second" });
      const records = [...first, ...recordsOf(ann)];
      await ask(bob, { kind: "append", bytes: commitBy(bob, { records }) });
      const [second] = log().live;
      overfill(world);
      await put(ann, { a: "third" });
      await checkpoint();
      expect(log().items.map(({ hash }) => hash)).toEqual([second!.hash]);
    },
  );

  story("all the concurrent ones that this replaces, and others only once", async (world) => {
    const { ann, bob, checkpoint, logged, restart, stop, turn, vps, write } = world;
    await write(ann, [multi(ann, "ann")]);
    stop(vps);
    await turn(bob);
    await write(bob, [multi(bob, "bob"), counterAdd("counter", 1n)]);
    await restart(vps, 10_000);
    await turn(ann);
    overfill(world);
    await write(ann, [multi(ann, "both"), counterAdd("counter", 1n)]);
    await checkpoint();
    expect(logged().toSorted()).toEqual(["counter", "multi", "multi"]);
  });

  story("the items of a log that was deleted and begun again", async (world) => {
    const { ann, checkpoint, log, restart, stop, vps, write } = world;
    await write(ann, [logAppend("log", valueOf("old"))]);
    stop(vps);
    await write(ann, [logDelete("log")]);
    await write(ann, [logAppend("log", valueOf("new"))]);
    overfill(world);
    await restart(vps, 10_000);
    await checkpoint();
    expect(log().items.map(({ isRemoval }) => isRemoval)).toEqual([true, false]);
  });
});

describe("a damaged pack", () => {
  const files = { a: text("a", 5), b: text("b", 5) };

  story("is replaced in one checkpoint, even if the keeper denies the damage", async (world) => {
    const { ann, corrupt, counted, incidentOf, paths, round, save, sealedFiles } = world;
    await save(ann, files);
    const [objects, checkpoints] = [paths("object"), counted(ann, "checkpoints")];
    corrupt(async ({ kind }, honest) =>
      (await honest()).map((byte, at) => (kind === "get" && at > 0 ? 0 : byte)),
    );
    await round(ann, { verifies: true });
    expect([incidentOf(ann), counted(ann, "checkpoints")]).toEqual(["damaged", checkpoints + 1]);
    expect(paths("object").filter((path) => objects.includes(path))).toEqual([]);
    expect([sealedFiles(), paths("commit").length]).toEqual([files, 1]);
  });

  story("waits while the network is metered", async (world) => {
    const { ann, counted, damage, exchange, paths, round, save, sealedFiles } = world;
    await save(ann, files);
    const sent = counted(ann, "block_bytes_sent");
    ann.machine.isMetered = true;
    for (const path of paths("object")) damage(path);
    await round(ann, { verifies: true });
    expect(exchange(ann).status).toMatchObject({ hasLostBlocks: true, lack: { items: 2 } });
    expect(counted(ann, "block_bytes_sent")).toBe(sent);
    ann.machine.isMetered = false;
    await round(ann);
    expect(sealedFiles()).toEqual(files);
  });

  story(
    "stays listed as lost until a writer has its blocks, which sends only those",
    async (world) => {
      const { ann, bob, checkpoint, counted, damage, exchange, paths, put, round, save, turn } =
        world;
      const hasLost = (): boolean => exchange(ann).status.hasLostBlocks;
      await save(ann, { intact: text("intact") });
      const intact = paths("object");
      await turn(bob);
      await save(bob, { a: text("a") });
      await save(bob, { b: text("b") });
      for (const path of paths("object")) if (!intact.includes(path)) damage(path);
      await turn(ann, 10_000);
      await round(ann);
      expect([hasLost(), counted(ann, "checkpoints")]).toEqual([true, 1]);
      expect(await world.sync(ann)).not.toMatchObject({ outcome: "synced" });
      // A keeper forgets the damage when it restarts, and a stopped folder does not find it again.
      ann.joins = false;
      world.vps.disk.files.set(
        intact[0]!.replace(/\/.*/, "/checked"),
        new BinaryWriter().u48(ann.node.wallMs()).finish(),
      );
      ann.machine.isMetered = true;
      world.stop(ann);
      await world.restart(world.vps);
      await turn(ann);
      await checkpoint();
      expect(hasLost()).toBe(true);

      await put(ann, { key: "value" });
      await turn(bob);
      expect(world.logged().toSorted()).toEqual(["a", "a", "b", "b", "intact", "key"]);
      ann.joins = true;
      await turn(ann);
      expect([world.files(ann)["a"], hasLost()]).toEqual([text("a"), false]);
    },
  );
});

describe("after a commit with the keys of blocks is lost", () => {
  story(
    "a writer without the file leaves the log alone, and its author repairs it",
    async (world) => {
      const { ann, bob, damage, keys, paths, restart, save, sealedFiles, stop, turn, vps } = world;
      await save(ann, { a: text("a", 30) });
      stop(ann);
      damage(paths("commit").at(-2)!);
      await restart(vps);
      const before = [...vps.disk.files.keys()];
      await turn(bob);
      expect([keys(bob), [...vps.disk.files.keys()]]).toEqual([["a"], before]);
      await turn(ann);
      expect([sealedFiles(), world.log().defects]).toEqual([{ a: text("a", 30) }, []]);
      expect(world.counted(ann, "block_bytes_sent")).toBe(0);
    },
  );

  story("its author uploads the packs that are gone too", async (world) => {
    const { ann, corrupt, paths, put, restart, save, sealedFiles, vps } = world;
    await save(ann, { a: text("a", 2) });
    const lost = [paths("commit").at(-1)!, ...paths("object")];
    await put(ann, { key: "value" });
    corrupt();
    for (const path of lost) world.overwrite(path);
    await restart(vps, 10_000);
    expect(sealedFiles()).toEqual({ a: text("a", 2) });
  });
});

story(
  "its confirmation says nothing of a copy that has replaced that one meanwhile",
  async (world) => {
    const { allow, ann, cat, corrupt, incidentOf, keys, manage, put, vps, wait } = world;
    await put(ann, { a: "a" });
    const { promise, resolve } = Promise.withResolvers<void>();
    corrupt(async ({ kind }, honest) => {
      const answer = await honest();
      if (kind === "append") await promise;
      return answer;
    });
    await allow(cat, "none", 1_000);
    await manage(`keepers/${vps.peer}`, { on: true, removedAt: 1 }, 100);
    resolve();
    await wait(20_000);
    expect([keys(vps), incidentOf(ann)]).toEqual([["a"], undefined]);
  },
);

story("it drops no block while it cannot read a list of blocks that stays", async (world) => {
  const { admit, allow, ann, checkpoint, corrupt, done, save, sealedFiles, wait } = world;
  const dan = await admit("partial");
  await allow(dan, "write");
  await save(ann, { a: text("a", 2) });
  dan.node.start();
  await wait(15_000);
  await done(ann.keepers!.stop());
  let failures = 1;
  corrupt(async ({ kind }, honest) => {
    const answer = await honest();
    return kind === "get" && failures-- > 0 ? answer.subarray(0, 1) : answer;
  });
  await checkpoint();
  expect([failures < 1, sealedFiles()]).toEqual([true, { a: text("a", 2) }]);
});

story("it takes no new path whose list of blocks it cannot read", async (world) => {
  const { ann, checkpoint, keys, save, vps } = world;
  await save(ann, { a: text("a", 2) });
  ann.folder!.contents.read = async (hashes) => hashes.map(() => undefined);
  world.exchange(ann).blocks.fetch = async () => undefined;
  await save(ann, { b: text("a", 2) });
  await checkpoint();
  expect(keys(vps)).toEqual(["a"]);
});
