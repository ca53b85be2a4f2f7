/** Half a move never enters the log. */
import { describe, expect } from "vitest";
import { move, remove, save as saveNow } from "../../../../../sim/folders/user.ts";
import { type Story, story, text } from "./story.ts";

const obstacles: Record<string, (world: Story) => () => void> = {
  metered: ({ ann }) => {
    ann.machine.isMetered = true;
    return () => void (ann.machine.isMetered = false);
  },
  full: ({ fill, vps }) => {
    fill();
    return () => void (vps.quotaBytes = 10_000_000);
  },
};
const edited = text("edited", 400);

describe.each(Object.keys(obstacles))("while the keeper is %s", (obstacle) => {
  const users: Record<string, (world: Story) => Promise<void>> = {
    "edits a file, and renames it an hour later": async ({ age, ann, save }) => {
      await save(ann, { thesis: edited });
      await age(3_600_000);
      move(ann, "thesis", "final");
    },
    "renames and edits a file at once": async ({ ann }) => {
      move(ann, "thesis", "final");
      saveNow(ann, "final", edited, "by rename");
    },
    "converts a file, deletes it, and closes the lid at once": async (world) => {
      saveNow(world.ann, "final.md", edited);
      remove(world.ann, "thesis");
      await world.wait(1_000);
      await world.age(3_600_000);
    },
    "converts a file, deletes it, and shuts down at once": async (world) => {
      saveNow(world.ann, "final.md", edited);
      remove(world.ann, "thesis");
      await world.wait(1_000);
      world.stop(world.ann);
      await world.age(3_600_000);
      await world.restart(world.ann);
    },
    "moves a file over another one, and edits it": async ({ ann }) => {
      move(ann, "thesis", "other");
      saveNow(ann, "other", edited, "by rename");
    },
  };
  for (const [name, act] of Object.entries(users))
    story(`the old path stays if the user ${name}`, async (world) => {
      const { ann, checkpoint, files, round, save, sealedFiles, wait } = world;
      await save(ann, { thesis: text("thesis"), other: text("other") });
      await world.keepHistory(0);
      const end = obstacles[obstacle]!(world);
      await act(world);
      await wait(15_000);
      expect(sealedFiles()).toEqual({ thesis: text("thesis"), other: text("other") });
      await checkpoint();
      expect(sealedFiles()).toEqual({ thesis: text("thesis"), other: text("other") });
      end();
      expect((await round(ann, { isUrgent: true })).lack.items).toBe(0);
      expect(sealedFiles()).toEqual(files(ann));
    });

  story("a deletion that comes long after a held file passes", async (world) => {
    const { age, ann, save, sealedFiles, wait } = world;
    await save(ann, { old: text("old") });
    obstacles[obstacle]!(world);
    await save(ann, { large: edited });
    if (obstacle === "metered") await age(3_600_000);
    remove(ann, "old");
    await wait(15_000);
    expect(sealedFiles()).toEqual({});
  });
});

story("a deletion waits while the folder may be hashing its destination", async (world) => {
  const { ann, checkpoint, round, save, sealedFiles, wait } = world;
  await save(ann, { a: text("a") });
  ann.folder!.contents.isScanning = () => true;
  remove(ann, "a");
  await wait(15_000);
  await checkpoint();
  expect(sealedFiles()).toEqual({ a: text("a") });
  await world.age(3_600_000);
  await round(ann, { isUrgent: true });
  expect(sealedFiles()).toEqual({});
});

story("a checkpoint keeps a deletion that is in the log, whatever waits now", async (world) => {
  const { ann, checkpoint, keys, save, vps, wait } = world;
  await save(ann, { a: text("a") });
  remove(ann, "a");
  await wait(10_000);
  ann.machine.isMetered = true;
  await save(ann, { b: text("b") });
  await checkpoint();
  expect(keys(vps)).toEqual([]);
});

story(
  "a checkpoint holds back a deletion that follows a waiting file by a minute",
  async (world) => {
    const { ann, checkpoint, keys, save, vps, wait } = world;
    await save(ann, { a: text("a") });
    ann.machine.isMetered = true;
    await save(ann, { b: text("b") });
    await wait(60_000);
    remove(ann, "a");
    await wait(10_000);
    await checkpoint();
    expect(keys(vps)).toEqual(["a"]);
  },
);

story("a deletion names the destination that nobody has, and keep releases it", async (world) => {
  const { ann, bob, done, files, restart, round, save, sealedFiles, stop, turn, vps } = world;
  await save(ann, { thesis: text("thesis") });
  await turn(bob);
  stop(vps);
  move(bob, "thesis", "final");
  await save(bob, { final: edited });
  await world.wait(15_000);
  const bundles = bob
    .held!.current.state.batchRecordsAfter(0, Infinity)
    .map(({ bundle }) => bundle);
  await turn(ann);
  await save(ann, { final: text("ann's") });
  // Bob's entries arrive, but he is lost before he has moved his losing version aside.
  for (const bundle of bundles) ann.held!.current.state.ingest(bundle, bob.peer, ann.node.wallMs());
  await restart(vps, 40_000);
  expect((await round(ann, { isUrgent: true })).lack).toMatchObject({
    code: "noContent",
    examples: ["final"],
  });
  expect(Object.keys(sealedFiles())).toContain("thesis");
  await done(ann.folder!.engine.keep("final"));
  await world.wait();
  expect((await round(ann, { isUrgent: true })).lack.items).toBe(0);
  expect(sealedFiles()).toEqual(files(ann));
});
