/** What a keeper answers, accepts and deletes. */
import { expect, vi } from "vitest";
import { idOf, noHash } from "../../../../../src/features/files/keepers/format/commit.ts";
import { decodeState } from "../../../../../src/features/files/keepers/protocol.ts";
import { keeperPrefix } from "../../../../../src/private-namespaces/policy.ts";
import { type Story, story, text } from "./story.ts";

const upload = (byte: number, length = 100) =>
  ({ kind: "put", isForCheckpoint: false, bytes: new Uint8Array(length).fill(byte) }) as const;
const state = (beginsRound = false) => ({ kind: "state", beginsRound }) as const;
const stateOf = async ({ ann, ask }: Story) => decodeState((await ask(ann, state())).body!);
const logBytes = ({ paths, vps }: Story): number =>
  [...paths("commit"), ...paths("object")].reduce(
    (sum, path) => sum + vps.disk.files.get(path)!.length,
    0,
  );
const has = ({ paths }: Story, { bytes }: { bytes: Uint8Array }): boolean =>
  paths("object").some((path) => path.endsWith(idOf(bytes)));

story(
  "a reader may only read, and a member without access may do nothing",
  async ({ allow, ann, ask, cat, commitBy, paths, save, stop }) => {
    await save(ann, { a: text("a") });
    const get = { kind: "get", object: paths("object")[0]!.slice(-64), ranges: [] } as const;
    const statuses = async (): Promise<string[]> => {
      const append = { kind: "append", bytes: commitBy(cat) } as const;
      const all = [state(), { kind: "commits", from: 1 }, get, upload(1), append] as const;
      const found = [];
      for (const request of all) found.push((await ask(cat, request)).status);
      return found;
    };
    expect(await statuses()).toEqual(["ok", "ok", "ok", "denied", "denied"]);
    await allow(cat, "none");
    stop(ann);
    expect(await statuses()).toEqual(Array(5).fill("denied"));
  },
);

story("a denial that arrives during a request counts", async ({ allow, ask, bob, done, vps }) => {
  const { promise, resolve } = Promise.withResolvers<number>();
  vps.disk.freeBytes = promise;
  const answer = vps.keepers!.server.answer(bob.peer, { ...upload(1), scope: vps.policy!.id });
  await allow(bob, "read");
  resolve(Infinity);
  expect(await done(answer)).toEqual({ status: "denied" });
  expect(await ask(bob, state())).toMatchObject({ status: "ok" });
});

story(
  "a commit must be its sender's, for the present readers, and the next one, with all its objects",
  async (world) => {
    const { ann, ask, bob, commitBy, paths, stop, vps } = world;
    stop(ann);
    const append = async (bytes: Uint8Array) => (await ask(bob, { kind: "append", bytes })).status;
    const before = paths("commit");
    const { last } = await stateOf(world);
    expect(await append(commitBy(ann))).toBe("denied");
    expect(await append(new Uint8Array(200))).toBe("denied");
    expect(await append(world.laterCommitBy(bob))).toBe("denied");
    expect(await append(commitBy(bob, { audience: noHash }))).toBe("rulesDiffer");
    expect(await append(commitBy(bob, { number: last + 2 }))).toBe("outdated");
    expect(await append(commitBy(bob, { previous: noHash }))).toBe("outdated");
    expect(await append(commitBy(bob, { packs: [noHash] }))).toBe("outdated");
    vps.quotaBytes = vps.disk.bytes + 10;
    expect(await append(commitBy(bob))).toBe("full");
    expect(await ask(bob, upload(1))).toEqual({ status: "full" });
    expect(paths("commit")).toEqual(before);
    vps.quotaBytes = 1e6;
    expect(await append(commitBy(bob))).toBe("ok");
  },
);

story(
  "connected holders hear of a commit at once, and not of a refused one",
  async ({ ann, ask, bob, commitBy, counted, wait }) => {
    await wait(10_000);
    const rounds = counted(ann, "rounds");
    await ask(bob, { kind: "append", bytes: commitBy(bob, { previous: noHash }) });
    await wait(500);
    expect(counted(ann, "rounds")).toBe(rounds);
    await ask(bob, { kind: "append", bytes: commitBy(bob) });
    await wait(500);
    expect(counted(ann, "rounds")).toBe(rounds + 1);
  },
);

story("an upload stays until its writer begins another round or disconnects", async (world) => {
  const { ann, ask, bob, cat, wait } = world;
  await wait(10_000);
  const [ofAnn, ofBob] = [upload(1), upload(2)];
  const kept = (): boolean[] => [has(world, ofAnn), has(world, ofBob)];
  await ask(ann, ofAnn);
  await ask(bob, ofBob);
  await ask(ann, state());
  world.before("state", () => new Promise(() => undefined));
  await ask(bob, { kind: "append", bytes: world.commitBy(bob) });
  expect(kept()).toEqual([true, true]);
  await ask(cat, state(true));
  expect(kept()).toEqual([true, false]);
  await ask(ann, state(true));
  expect(kept()).toEqual([false, false]);
});

story(
  "objects that no commit names go after a restart, unless a commit is unreadable",
  async (world) => {
    const { ann, ask, damage, paths, restart, save, stop, vps } = world;
    await save(ann, { a: text("a") });
    await save(ann, { b: text("b") });
    await save(ann, { c: text("c") });
    stop(ann);
    const objects = paths("object");
    await ask(ann, upload(1));
    await restart(vps);
    expect(paths("object")).toEqual(objects);
    expect(await stateOf(world)).toMatchObject({ isBroken: false, usedBytes: logBytes(world) });

    damage(paths("commit").at(-3)!);
    await restart(vps);
    await ask(ann, state(true));
    expect(paths("object")).toEqual(objects);
    expect(await stateOf(world)).toMatchObject({ isBroken: true });
  },
);

story("a keeper reports a missing object until a checkpoint no longer names it", async (world) => {
  const { ann, ask, commitBy, corrupt, paths, restart, save, stop, vps } = world;
  await save(ann, { a: text("a") });
  await save(ann, { b: text("b") });
  stop(ann);
  corrupt();
  const [path, other] = paths("object");
  const lost = path!.slice(-64);
  vps.disk.files.delete(path!);
  await restart(vps);
  expect((await stateOf(world)).damaged).toEqual([lost]);
  const checkpoint = (packs: string[]) =>
    ask(ann, { kind: "append", bytes: commitBy(ann, { isCheckpoint: true, packs }) });
  await checkpoint([lost, other!.slice(-64)]);
  expect((await stateOf(world)).damaged).toEqual([lost]);
  expect([paths("object"), paths("commit").length]).toEqual([[other], 1]);
  await checkpoint([]);
  expect(await stateOf(world)).toMatchObject({ damaged: [], usedBytes: logBytes(world) });
  expect(paths("object")).toEqual([]);
});

story(
  "a keeper notices a rollback of its directory while it runs, and keeps uploads in flight",
  async (world) => {
    const { ann, ask, bob, commitBy, corrupt, paths, save, vps, wait } = world;
    const [earlier, { last }] = [new Map(vps.disk.files), await stateOf(world)];
    await save(ann, { a: text("a") });
    await wait(10_000);
    const pack = upload(1);
    await ask(ann, pack);
    corrupt();
    for (const path of paths("commit")) if (!earlier.has(path)) world.overwrite(path);
    await ask(bob, state(true));
    expect(await stateOf(world)).toMatchObject({ last, isBroken: false });
    expect(paths("object").map((path) => path.slice(-64))).toEqual([idOf(pack.bytes)]);
    const bytes = commitBy(ann, { packs: [idOf(pack.bytes)] });
    expect(await ask(ann, { kind: "append", bytes })).toEqual({ status: "ok" });
  },
);

story(
  "a copy is not served while its setting is off, and is deleted only once it is discarded",
  async ({ ann, ask, keys, manage, paths, save, vps, wait }) => {
    const set = (fields: Record<string, unknown>, thenMs?: number) =>
      manage(keeperPrefix + vps.peer, fields, thenMs);
    await save(ann, { a: text("a") });
    const before = paths("object");
    for (const removedAt of [undefined, "1", 1.5, -1]) {
      await set({ on: false, removedAt });
      expect(await ask(ann, state())).toEqual({ status: "denied" });
      expect(vps.policy!.keeperRemovedAt(vps.peer)).toBe(0);
    }
    await wait(10_000);
    expect(paths("object")).toEqual(before);

    // The keeper first fetches the roster, which could show that the author was removed.
    await set({ on: true, removedAt: 1 }, 100);
    expect(await ask(ann, state())).toEqual({ status: "rulesDiffer" });
    await wait(15_000);
    expect(paths("object").filter((path) => before.includes(path))).toEqual([]);
    expect(keys(vps)).toEqual(["a"]);
  },
);

story("a keeper whose directory is swapped goes by what is there now", async (world) => {
  const { ann, ask, bob, commitBy, corrupt, damage, paths, restart, stop, vps } = world;
  const [named, gone, unnamed] = [upload(1), upload(2), upload(3)];
  const append = (isCheckpoint: boolean, ...uploads: { bytes: Uint8Array }[]) => {
    const packs = uploads.map(({ bytes }) => idOf(bytes));
    return ask(bob, { kind: "append", bytes: commitBy(bob, { isCheckpoint, packs }) });
  };
  stop(ann);
  corrupt();
  for (const pack of [named, gone]) await ask(bob, pack);
  await append(false, named, gone);
  const earlier = new Map(
    vps.disk.files.entries().filter(([path]) => !path.endsWith(idOf(gone.bytes))),
  );
  await append(true);
  await ask(bob, unnamed);
  damage(paths("commit")[0]!);
  await restart(vps);
  await ask(bob, named);

  // While a commit is unreadable, the keeper deletes no object that it has found at its start.
  vps.disk.files = earlier;
  damage(paths("commit")[0]!);
  await ask(bob, state(true));
  expect([has(world, named), (await stateOf(world)).damaged]).toEqual([true, [idOf(gone.bytes)]]);
  expect(await append(false, unnamed)).toEqual({ status: "outdated" });
});

story(
  "a copy stays if its removal is withdrawn during the check, or its namespace is unknown",
  async (world) => {
    const { ann, manage, paths, restart, save, vps, wait } = world;
    await save(ann, { a: text("a") });
    const [before, unknown] = [paths("object"), `${noHash}.0/commit-000000000001`];
    world.corrupt();
    vps.disk.files.set(unknown, Uint8Array.of(1));
    await restart(vps);
    const check = Promise.withResolvers<void>();
    const { remover } = vps.node.process!.node.scopes;
    const checkRoster = vi.spyOn(remover, "checkRoster").mockReturnValue(check.promise);
    await manage(keeperPrefix + vps.peer, { on: true, removedAt: 1 });
    expect(checkRoster).toHaveBeenCalled();
    await manage(keeperPrefix + vps.peer, { on: true, removedAt: 0 });
    check.resolve();
    await wait(15_000);
    expect([paths("object"), vps.disk.files.has(unknown)]).toEqual([before, true]);
  },
);

story("a holder up to 0.9.0 replaces the log only if its clock is not far ahead", async (world) => {
  const { ann, ask, commitBy, corrupt, vps } = world;
  const { clocks, members } = vps.node.process!.node;
  corrupt(() => new Promise(() => undefined));
  const append = async (version: string, aheadMs: number | undefined, isCheckpoint = true) => {
    const metadata = { ...members.metadata(ann.peer)!, version };
    const offsets = new Map(aheadMs === undefined ? [] : [[ann.peer, aheadMs]]);
    vi.spyOn(members, "metadata").mockReturnValue(metadata);
    vi.spyOn(clocks, "offsets").mockReturnValue(offsets);
    return (await ask(ann, { kind: "append", bytes: commitBy(ann, { isCheckpoint }) })).status;
  };
  const [hourMs, yearMs] = [3_600_000, 365 * 86_400_000];
  expect(await append("0.9.0", yearMs)).toBe("rulesDiffer");
  expect(await append("0.9.0", undefined)).toBe("rulesDiffer");
  expect(await append("0.9.0", yearMs, false)).toBe("ok");
  expect(await append("0.9.0", hourMs)).toBe("ok");
  expect(await append("0.10.0", yearMs)).toBe("ok");
});

story("a request that has opened a copy fails if that is discarded meanwhile", async (world) => {
  const { bob, corrupt, done, manage, send, vps } = world;
  corrupt(() => new Promise(() => undefined));
  const [early, late] = [Promise.withResolvers<number>(), Promise.withResolvers<number>()];
  const answers = [];
  for (const { promise } of [early, late]) {
    vps.disk.freeBytes = promise;
    answers.push(send(bob, state()));
    await world.wait(100);
  }
  await manage(keeperPrefix + vps.peer, { on: true, removedAt: 1 }, 100);
  early.resolve(Infinity);
  await world.wait(15_000);
  expect(vps.disk.bytes).toBe(0);
  late.resolve(Infinity);
  const statuses = (await done(Promise.all(answers))).map(({ status }) => status);
  expect(statuses).toEqual(["rulesDiffer", "rulesDiffer"]);
});

story(
  "a discarded copy that a backup brings back beside its successor is deleted again",
  async (world) => {
    const { ann, corrupt, keys, manage, restart, save, vps } = world;
    await save(ann, { a: text("a") });
    await manage(keeperPrefix + vps.peer, { on: true, removedAt: 9 }, 15_000);
    const earlier = new Map(vps.disk.files);
    await manage(keeperPrefix + vps.peer, { on: true, removedAt: 10 }, 15_000);
    corrupt();
    const others = [`${noHash}.0/commit-000000000001`, "lost+found/1"];
    vps.disk.files = new Map([...earlier, ...vps.disk.files]);
    for (const path of others) vps.disk.files.set(path, Uint8Array.of(1));
    await restart(vps);
    expect([...vps.disk.files.keys()]).toEqual(expect.arrayContaining(others));
    expect(vps.keepers!.server.size).toBe(2);
    expect([...earlier.keys()].filter((path) => vps.disk.files.has(path))).toEqual([]);
    expect([keys(vps), world.incidentOf(ann)]).toEqual([["a"], undefined]);
  },
);

story("a keeper is no longer full as soon as its disk has room", async (world) => {
  const { ann, ask, save, vps } = world;
  const { server } = vps.keepers!;
  const report = () => [server.list()[0]!.isFull, server.isDiskBound];
  await save(ann, { a: text("a") });
  vps.disk.freeBytes = 0;
  await ask(ann, { ...state(), wantedBytes: 1_000 });
  expect(report()).toEqual([true, true]);
  vps.disk.freeBytes = Infinity;
  expect(report()).toEqual([false, false]);
  await ask(ann, state());
});
