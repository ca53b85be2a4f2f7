/** What a keeper has of replaced and deleted files, for how long, and for whom. */
import { expect } from "vitest";
import { remove } from "../../../../../sim/folders/user.ts";
import type { Member } from "../../../../../sim/keepers/member.ts";
import { problemsOf } from "../../../../../src/features/files/keepers/problems.ts";
import { scopeNamespace } from "../../../../../src/private-namespaces/genesis.ts";
import { registerEntry } from "../../../../../src/crdt/register.ts";
import { keeperPrefix } from "../../../../../src/private-namespaces/policy.ts";
import { rootKey } from "../../../../../harness/trust.ts";
import { type Story, story, text } from "./story.ts";

const dayMs = 86_400_000;
const cutWarnings = ({ context }: Member) =>
  problemsOf(context).filter(({ message }) => message.includes("for lack of room"));

/** Each version but the last becomes a section of its own, three days after the one before. */
async function rewrite(world: Story, names: string[], chunks = 40): Promise<void> {
  for (const name of names) {
    await world.save(world.ann, { a: text(name, chunks) });
    await world.wait(8_000);
    await world.checkpoint();
    await world.age(3 * dayMs);
  }
}

story("replaced and deleted files stay for 30 days, and then free their space", async (world) => {
  const { age, ann, checkpoint, past, round, save, vps, wait } = world;
  await save(ann, { a: text("first", 100), b: text("deleted", 3) });
  await wait(10_000);
  await save(ann, { a: text("second") });
  remove(ann, "b");
  await wait(10_000);
  expect(await past(ann)).toEqual(["a: first", "b: deleted"]);
  await age(29 * dayMs);
  const sent = world.counted(ann, "block_bytes_sent");
  await checkpoint();
  expect(await past(ann)).toEqual(["a: first", "b: deleted"]);
  expect(world.counted(ann, "block_bytes_sent")).toBe(sent);
  const before = vps.disk.bytes;
  await age(2 * dayMs);
  await round(ann);
  expect(await past(ann)).toEqual([]);
  expect(vps.disk.bytes).toBeLessThan(before / 3);
});

story(
  "a version that is too small to be worth a checkpoint goes after twice the period",
  async (world) => {
    const { age, ann, past, round, save } = world;
    await save(ann, { a: text("first") });
    await save(ann, { a: text("second") });
    await age(59 * dayMs);
    await round(ann);
    expect(await past(ann)).toEqual(["a: first"]);
    await age(2 * dayMs);
    await round(ann);
    expect(await past(ann)).toEqual([]);
  },
);

story(
  "a laptop whose clock is a year ahead frees nothing that the keeper's clock would keep",
  async (world) => {
    const { ann, checkpoint, past, restart, save, stop, vps, wait } = world;
    await save(ann, { a: text("last", 100) });
    await wait(10_000);
    remove(ann, "a");
    await wait(10_000);
    stop(vps);
    ann.node.skewMs += 365 * dayMs;
    // The laptop is alone for long enough to believe its clock.
    const { retention } = ann.node.process!.node;
    for (let turn = 0; turn < 75; turn++) {
      await wait(1_200_000);
      retention.nowMs();
    }
    expect(retention.nowMs()).toBe(ann.node.wallMs());
    await restart(vps, 70_000);
    await checkpoint();
    expect(await past(ann)).toEqual(["a: last"]);
  },
);

story(
  "a version that a laptop deletes while its clock is a year behind gets its days",
  async (world) => {
    const { ann, checkpoint, past, restart, save, wait } = world;
    await save(ann, { a: text("last") });
    ann.node.skewMs -= 365 * dayMs;
    await restart(ann, 10_000);
    remove(ann, "a");
    await wait(20_000);
    expect(world.sealedFiles()).toEqual({});
    ann.node.skewMs += 365 * dayMs;
    await restart(ann, 10_000);
    await checkpoint();
    expect(await past(ann)).toEqual(["a: last"]);
  },
);

story("the days count from when the keeper got the deletion", async (world) => {
  const { age, ann, checkpoint, past, restart, save, stop, vps, wait } = world;
  await save(ann, { a: text("first") });
  stop(vps);
  remove(ann, "a");
  await wait(10_000);
  await age(40 * dayMs);
  await restart(vps, 70_000);
  await checkpoint();
  expect(await past(ann)).toEqual(["a: first"]);
});

story("a version stays if its deletion enters the log only with a checkpoint", async (world) => {
  const { allow, ann, cat, corrupt, keys, past, save, vps, wait } = world;
  await save(ann, { a: text("first") });
  corrupt(() => new Promise(() => undefined));
  remove(ann, "a");
  await wait(10_000);
  await allow(cat, "none");
  corrupt();
  await world.restart(ann, 10_000);
  expect([keys(vps), await past(ann)]).toEqual([[], ["a: first"]]);
});

story("only those who could write at the time open it, and the root key", async (world) => {
  const { admit, allow, ann, bob, cat, done, exchange, past, save, turn } = world;
  const gapOf = async (laptop: Member) => (await done(exchange(laptop).past.list())).gap;
  await save(ann, { a: text("secret") });
  await save(ann, { a: text("public") });
  const dan = await admit();
  await allow(dan, "write", 4_000);
  await allow(cat, "write", 4_000);
  for (const laptop of [cat, dan]) {
    await turn(laptop);
    expect([await past(laptop), await gapOf(laptop)]).toEqual([[], "locked"]);
  }
  // A writer that cannot open a section carries it into its own checkpoint.
  ann.node.start();
  await world.wait();
  await done(ann.keepers!.stop());
  await world.checkpoint();
  await done(exchange(dan).past.unlock([rootKey.seed]));
  await world.checkpoint();
  await world.restart(dan);
  expect([await past(dan), await gapOf(dan)]).toEqual([["a: secret"], undefined]);
  await turn(bob);
  expect(await past(bob)).toEqual(["a: secret"]);
});

story(
  "live data pushes out the oldest versions, and status says so until there is room",
  async (world) => {
    const { ann, past, save, sealedFiles, vps, wait } = world;
    await rewrite(world, ["v1", "v2", "v3", "v4", "v5"]);
    vps.quotaBytes = 2.1 * vps.disk.bytes;
    await world.round(ann);
    const { freeBytes } = world.exchange(ann).status;
    await save(ann, { tooLarge: text("tooLarge", 2_000) });
    await wait(20_000);
    expect([(await past(ann)).length, cutWarnings(ann)]).toEqual([4, []]);
    remove(ann, "tooLarge");
    await save(ann, { fits: text("fits", Math.ceil(freeBytes! / 850)) });
    await wait(30_000);
    expect(Object.keys(sealedFiles()).toSorted()).toEqual(["a", "fits"]);
    const left = await past(ann);
    expect([left.includes("a: v1"), left.includes("a: v4")]).toEqual([false, true]);
    expect(cutWarnings(ann)).toHaveLength(1);
    vps.quotaBytes = 10_000_000;
    await world.round(ann);
    expect(cutWarnings(ann)).toEqual([]);
  },
);

story("it makes way for the live data of another copy on that keeper", async (world) => {
  const { ann, done, past, vps, wait } = world;
  await rewrite(world, ["v1", "v2", "v3", "v4", "v5"]);
  const { scopes } = ann.node.process!.node;
  const { id } = await done(
    scopes.create("pay", [{ name: keeperPrefix + vps.peer, fields: { on: true } }]),
  );
  vps.quotaBytes = 2.1 * vps.disk.bytes;
  await wait(10_000);
  const [other] = ann.keepers!.exchanges(id);
  const value = {
    kind: "text",
    bytes: new Uint8Array(Math.ceil(other!.status.freeBytes! / 4) + 100).fill(97),
  } as const;
  await done(
    scopes
      .get(id)!
      .serve()
      .node.write(scopeNamespace, [registerEntry("a", value)]),
  );
  await wait(40_000);
  expect(other!.status.phase).toBe("settled");
  expect(await past(ann)).not.toContain("a: v1");
});

story("a file that returns from the history is not uploaded again", async (world) => {
  const { ann, counted, past, save, sealedFiles } = world;
  await rewrite(world, ["v1", "v2"], 10);
  await past(ann);
  const sent = counted(ann, "block_bytes_sent");
  await save(ann, { a: text("v1", 10) });
  await world.keepHistory(0);
  expect([sealedFiles(), counted(ann, "block_bytes_sent")]).toEqual([{ a: text("v1", 10) }, sent]);
});

story("a damaged pack stays for its intact versions, and is reported once", async (world) => {
  const { ann, counted, damage, log, past, paths, restart, round, save, stop, vps } = world;
  stop(vps);
  await save(ann, { a: text("first"), b: text("first of b") });
  await restart(vps, 10_000);
  const [pack] = paths("object").filter((path) => log().packs.has(path.slice(-64)));
  await save(ann, { a: text("second"), b: text("second") });
  await world.checkpoint();
  const intact = vps.disk.files.get(pack!)!;
  damage(pack!);
  vps.disk.files.set(pack!, intact.with(20, intact[20]! ^ 1));
  await round(ann, { verifies: true });
  const checkpoints = counted(ann, "checkpoints");
  await round(ann, { verifies: true });
  expect([world.incidentOf(ann), counted(ann, "checkpoints")]).toEqual(["damaged", checkpoints]);
  expect((await past(ann)).filter((each) => each.endsWith("first"))).toHaveLength(1);
});

story("a damaged pack goes if all versions in it can be saved", async (world) => {
  const { ann, log, past, paths, round, save, vps } = world;
  await save(ann, { a: text("first") });
  const [pack] = paths("object").filter((path) => log().packs.has(path.slice(-64)));
  await save(ann, { a: text("second") });
  await world.checkpoint();
  const intact = vps.disk.files.get(pack!)!;
  world.overwrite(pack!, intact.with(intact.length - 1, intact.at(-1)! ^ 1));
  await round(ann, { verifies: true });
  expect([paths("object").includes(pack!), await past(ann)]).toEqual([false, ["a: first"]]);
});
