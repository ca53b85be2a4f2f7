/** What a holder takes from a keeper's log, and how it repairs one. */
import { describe, expect } from "vitest";
import { Prng } from "../../../../../sim/engine/prng.ts";
import type { Member } from "../../../../../sim/keepers/member.ts";
import { sealBlock } from "../../../../../src/features/files/keepers/format/blocks.ts";
import { idOf, noHash } from "../../../../../src/features/files/keepers/format/commit.ts";
import { Ledger } from "../../../../../src/features/files/keepers/holder/ledger.ts";
import {
  decodeResponse,
  decodeState,
  encodeCommits,
  encodeResponse,
  encodeState,
  type KeeperState,
} from "../../../../../src/features/files/keepers/protocol.ts";
import { type Story, story, text } from "./story.ts";

const ok = (body: Uint8Array): Uint8Array => encodeResponse({ status: "ok", body });
const noCommits = ok(encodeCommits([]));
const isFilled = ({ held }: Member): boolean => held!.current.isReady;

/** Makes the keeper change its state's fields as `change` says. */
function lieAboutState({ corrupt }: Story, change: (state: KeeperState) => Partial<KeeperState>) {
  corrupt(async ({ kind }, honest) => {
    const answer = await honest();
    if (kind !== "state") return answer;
    const state = decodeState(decodeResponse(answer).body);
    return ok(encodeState({ ...state, ...change(state) }));
  });
}

/** Ann's log has a commit for each of the keys. */
async function commitEach({ ann, put }: Story, ...keys: string[]): Promise<void> {
  for (const key of keys) await put(ann, { [key]: key });
}

describe("a commit with a writer's unsent entry", () => {
  const cases: Record<string, (world: Story) => Promise<[Member, object?]>> = {
    "signed by the keeper": async ({ vps }) => [vps],
    "signed by a member that never had a copy": async ({ admit }) => [await admit()],
    "made for another number": async ({ bob }) => [bob, { number: 99 }],
  };
  for (const name of Object.keys(cases))
    story(`is left unread if it is ${name}`, async (world) => {
      const { ann, commitBy, keys, plant, round, turn, unsentBy } = world;
      const [signer, forgery] = await cases[name]!(world);
      const records = [await unsentBy(world.bob, "unsent")];
      await plant(commitBy(signer, { records, ...forgery }));
      await turn(ann);
      expect((await round(ann)).failure?.code).toBe("unreadable");
      expect([keys(ann), world.incidentOf(ann)]).toEqual([[], "damaged"]);
      expect(world.paths("commit")).toHaveLength(2);
    });

  story("is taken if a writer has signed it", async (world) => {
    const { ann, bob, commitBy, keys, plant, turn, unsentBy } = world;
    const records = [await unsentBy(bob, "unsent")];
    await plant(commitBy(bob, { records }));
    await turn(ann);
    expect([keys(ann), world.incidentOf(ann)]).toEqual([["unsent"], undefined]);
  });

  story(
    "stops all rounds if its signer may no longer write, until a recovery takes it",
    async (world) => {
      const { allow, ann, bob, commitBy, exchange, keys, plant, round, turn, unsentBy } = world;
      const records = [await unsentBy(bob, "unsent")];
      await turn(ann);
      await allow(bob, "read");
      await plant(commitBy(bob, { records }));
      expect(await round(ann)).toMatchObject({ isRead: false, failure: { code: "formerWriter" } });
      expect([keys(ann), exchange(ann).status.formerWriter]).toEqual([[], bob.peer]);
      const recovery = { seeds: [], formerWriters: new Set<string>() };
      expect(await round(ann, { recovery })).toMatchObject({ isRead: true, failure: undefined });
      expect([keys(ann), [...recovery.formerWriters]]).toEqual([["unsent"], [bob.peer]]);
    },
  );
});

story(
  "the commit of a former writer that was once a keeper waits for a recovery",
  async (world) => {
    const { allow, ann, bob, commitBy, keys, manage, plant, round, turn, unsentBy } = world;
    await manage(`keepers/${bob.peer}`, { on: false });
    const records = [await unsentBy(bob, "unsent")];
    await turn(ann);
    await allow(bob, "none");
    await plant(commitBy(bob, { records }));
    expect((await round(ann)).failure?.code).toBe("formerWriter");
    await round(ann, { recovery: { seeds: [], formerWriters: new Set() } });
    expect([keys(ann), world.incidentOf(ann)]).toEqual([["unsent"], undefined]);
  },
);

story(
  "a log with a commit of a later format is left alone",
  async ({ ann, bob, laterCommitBy, paths, plant, put, round }) => {
    await plant(laterCommitBy(bob));
    const before = paths("commit");
    await put(ann, { a: "a" });
    expect(await round(ann)).toMatchObject({ failure: { code: "laterFormat" } });
    expect(paths("commit")).toEqual(before);
  },
);

describe("a writer's commit", () => {
  const cases = {
    "that does not open": { sealed: new Uint8Array(61) },
    "that has an invalid bundle": { records: [{ kind: "bundle", bundle: new Uint8Array(9) }] },
  } as const;
  for (const name of Object.keys(cases) as (keyof typeof cases)[])
    story(`${name} is never erased`, async ({ ann, bob, commitBy, paths, plant, round }) => {
      await plant(commitBy(bob, cases[name] as object));
      expect([(await round(ann)).failure?.code, paths("commit").length]).toEqual(["unreadable", 2]);
    });

  story("that does not continue the log is taken, and the log is repaired", async (world) => {
    const { ann, bob, commitBy, keys, log, paths, plant, unsentBy, vps } = world;
    const records = [await unsentBy(bob, "unsent")];
    await world.turn(ann);
    await plant(commitBy(bob, { previous: noHash, records }));
    expect(world.incidentOf(ann)).toMatch(/damaged|rolledBack/);
    expect([keys(vps), log().defects, paths("commit").length]).toEqual([["unsent"], [], 1]);
  });
});

story(
  "a new reader waits for a writer to seal the log again, and takes that for no damage",
  async (world) => {
    const { allow, ann, cat, files, round, save, stop, turn, vps } = world;
    await allow(cat, "none");
    await save(ann, { a: text("a") });
    // Ann's rule reaches the keeper, but none of her calls does.
    world.corrupt(() => new Promise(() => undefined));
    await allow(cat, "read");
    stop(ann);
    world.corrupt();
    await turn(cat);
    expect(await round(cat)).toMatchObject({ isRead: false, failure: { code: "notSealed" } });
    await turn(ann);
    await turn(cat);
    expect([files(cat), world.incidentOf(cat)]).toEqual([files(ann), undefined]);
    expect(vps.policy!.accessOf(cat.peer)).toBe("read");
  },
);

story("nothing is exchanged with a keeper that has other rules", async (world) => {
  const { bob, keys, round, turn } = world;
  await commitEach(world, "a");
  lieAboutState(world, () => ({ audience: noHash }));
  await turn(bob);
  expect(await round(bob)).toMatchObject({ failure: { code: "rulesDiffer" } });
  expect(keys(bob)).toEqual([]);
});

describe("a writer sends everything again", () => {
  story("after a rollback", async (world) => {
    const { ann, corrupt, keys, restart, save, vps } = world;
    const earlier = new Map(vps.disk.files);
    await save(ann, { a: text("a", 3) });
    corrupt();
    vps.disk.files = earlier;
    await restart(vps);
    expect([keys(vps), world.incidentOf(ann)]).toEqual([["a"], "rolledBack"]);
  });

  for (const count of [1, 2])
    story(`after a fork with ${count} other commits`, async (world) => {
      const { ann, bob, corrupt, keys, put, restart, stop, turn, vps } = world;
      await turn(bob);
      await turn(ann);
      const earlier = new Map(vps.disk.files);
      await commitEach(world, "a");
      stop(ann);
      corrupt();
      vps.disk.files = earlier;
      await restart(vps);
      await turn(bob);
      const others = ["b", "c"].slice(0, count);
      for (const key of others) await put(bob, { [key]: key });
      await turn(ann);
      for (const member of [ann, vps]) expect(keys(member)).toEqual(["a", ...others]);
      expect(world.incidentOf(ann)).toBe(count === 1 ? "damaged" : "rolledBack");
    });

  story("after a rollback to before a checkpoint, although that log is longer", async (world) => {
    const { allow, ann, bob, cat, commitBy, corrupt, keys, plant, stop, turn, vps } = world;
    await commitEach(world, "a");
    const earlier = new Map(vps.disk.files);
    await allow(cat, "write");
    await commitEach(world, "b");
    stop(ann);
    corrupt();
    vps.disk.files = earlier;
    for (let left = 4; left > 0; left--) await plant(commitBy(bob));
    await turn(ann);
    expect([keys(vps), world.incidentOf(ann)]).toEqual([["a", "b"], "damaged"]);
  });

  story("but replaces nothing while the keeper withholds the end of its log", async (world) => {
    const { ann, bob, corrupt, keys, paths, put, turn, vps } = world;
    await turn(bob);
    await put(bob, { b: "b" });
    corrupt(async ({ kind }, honest) => (kind === "commits" ? noCommits : honest()));
    await turn(ann);
    expect([world.incidentOf(ann), paths("commit").length]).toEqual(["damaged", 2]);
    corrupt();
    expect((await world.round(ann, { verifies: true })).failure).toBeUndefined();
    expect([keys(ann), keys(vps)]).toEqual([["b"], ["b"]]);
  });

  story("if the keeper confirms a commit and drops it", async (world) => {
    const { ann, corrupt, keys, put, round, vps } = world;
    corrupt(async ({ kind }, honest) => (kind === "append" ? ok(new Uint8Array(0)) : honest()));
    await put(ann, { a: "a" });
    expect((await round(ann)).failure).toBeDefined();
    corrupt();
    await round(ann);
    expect([keys(vps), world.incidentOf(ann)]).toEqual([["a"], "rolledBack"]);
  });
});

describe("a new copy is not filled", () => {
  for (const back of [0, 1, 2])
    story(`by a log that lacks the commit at ${back} from its end`, async (world) => {
      const { admit, allow, ann, damage, paths, restart, stop, turn, vps } = world;
      const dan = await admit();
      await allow(dan, "write");
      await commitEach(world, "a", "b");
      stop(ann);
      expect(paths("commit")).toHaveLength(3);
      damage(paths("commit").at(-1 - back)!);
      await restart(vps);
      await turn(dan);
      expect([isFilled(dan), world.incidentOf(dan)]).toEqual([false, "damaged"]);
      await turn(ann, 8_000);
      await turn(dan);
      expect([isFilled(dan), world.keys(dan)]).toEqual([true, ["a", "b"]]);
    });

  for (const which of ["first", "middle"])
    story(`by a log whose ${which} commit is skipped`, async (world) => {
      const { admit, allow, ann, corrupt, paths, restart, stop, turn, vps } = world;
      const dan = await admit();
      await allow(dan, "write");
      await commitEach(world, "a", "b");
      stop(ann);
      corrupt();
      world.overwrite(paths("commit")[which === "first" ? 0 : 1]!);
      await restart(vps);
      lieAboutState(world, () => ({ isBroken: false }));
      await turn(dan);
      expect([isFilled(dan), world.incidentOf(dan)]).toEqual([false, "damaged"]);
    });

  story("by an empty log, not even in a recovery", async (world) => {
    const { admit, allow, ann, corrupt, restart, round, stop, turn, vps } = world;
    const dan = await admit();
    await allow(dan, "write");
    stop(ann);
    corrupt();
    vps.disk.files.clear();
    await restart(vps);
    await turn(dan);
    await round(dan, { recovery: { seeds: [], formerWriters: new Set() } });
    await world.wait();
    expect([isFilled(dan), world.paths("commit")]).toEqual([false, []]);
  });
});

describe("verifying replaces", () => {
  for (const what of ["a commit", "a segment", "a pack"])
    story(`${what} that has rotted unnoticed`, async (world) => {
      const { ann, cat, damage, files, log, paths, put, round, save, turn } = world;
      await save(ann, { a: text("a", 3) });
      const [pack] = paths("object");
      await put(ann, { long: "x".repeat(1_000) });
      await commitEach(world, "last");
      const segment = paths("object").find((path) => path !== pack);
      damage({ "a commit": paths("commit").at(-2), "a segment": segment, "a pack": pack }[what]!);
      await round(ann);
      expect(world.incidentOf(ann)).toBeUndefined();
      await round(ann, { verifies: true });
      expect([world.incidentOf(ann), log().defects]).toEqual(["damaged", []]);
      await turn(cat);
      expect([files(cat), world.incidentOf(cat)]).toEqual([{ a: text("a", 3) }, undefined]);
    });

  for (const which of ["first", "middle", "last"])
    story(`a ${which} commit that was swapped for another`, async (world) => {
      const { ann, bob, commitBy, corrupt, paths, round, vps } = world;
      await commitEach(world, "a", "b");
      const at = { first: 0, middle: 1, last: -1 }[which]!;
      const [path, before] = [paths("commit").at(at)!, paths("commit")[paths("commit").length - 2]];
      const previous = which === "last" ? idOf(vps.disk.files.get(before!)!) : noHash;
      corrupt();
      world.overwrite(path, commitBy(bob, { number: Number(path.slice(-12)), previous }));
      await round(ann, { verifies: true });
      expect([world.incidentOf(ann), world.keys(vps)]).toEqual(["damaged", ["a", "b"]]);
    });

  story("the blocks of an entry that a writer has sealed without them", async (world) => {
    const { ann, commitBy, plant, recordsOf, round, save, sealedFiles, stop, turn, vps } = world;
    stop(vps);
    await save(ann, { a: text("a", 3) });
    const records = recordsOf(ann);
    stop(ann);
    await world.restart(vps, 1_000);
    await plant(commitBy(ann, { records }));
    await turn(ann);
    expect(sealedFiles()).toEqual({ a: undefined });
    await round(ann, { verifies: true });
    expect(sealedFiles()).toEqual({ a: text("a", 3) });
  });

  story("nothing in an intact copy", async (world) => {
    const { ann, paths, put, round, save } = world;
    await save(ann, { a: text("a", 3) });
    await put(ann, { long: "x".repeat(1_000) });
    await world.checkpoint();
    const before = paths("commit");
    await round(ann, { verifies: true });
    expect([world.incidentOf(ann), paths("commit")]).toEqual([undefined, before]);
  });
});

for (const kind of ["commits", "get"] as const)
  story(`a checkpoint just before a request for ${kind} is no damage`, async (world) => {
    const { ann, before, cat, commitBy, incidentOf, keys, paths, put, send, stop, turn } = world;
    await put(ann, { long: "x".repeat(1_000) });
    const bytes = commitBy(ann, { isCheckpoint: true, records: world.recordsOf(ann) });
    stop(ann);
    before(kind, () => send(ann, { kind: "append", bytes }));
    await turn(cat);
    expect([keys(cat), incidentOf(cat), paths("commit").length]).toEqual([["long"], undefined, 1]);
  });

story("a commit with an entry from the future waits until that time", async (world) => {
  const { ann, bob, commitBy, keys, plant, round, turn, unsentBy, vps } = world;
  await turn(bob);
  bob.node.skewMs = vps.node.skewMs = 3_600_000;
  const records = [await unsentBy(bob, "early")];
  vps.node.skewMs = 0;
  await plant(commitBy(bob, { records }));
  await turn(ann);
  expect(await round(ann)).toMatchObject({ isRead: false, failure: { code: "entriesRefused" } });
  ann.node.skewMs = vps.node.skewMs = 3_600_000;
  await world.wait(20_000);
  expect(await round(ann)).toMatchObject({ failure: undefined });
  expect([keys(ann), world.incidentOf(ann)]).toEqual([["early"], undefined]);
});

for (const field of ["last", "lastHash"])
  story(`a log that does not end as its ${field} says is damaged`, async (world) => {
    await commitEach(world, "a");
    lieAboutState(world, ({ last }) =>
      field === "last" ? { last: last + 1 } : { lastHash: noHash },
    );
    await world.turn(world.cat);
    expect(world.incidentOf(world.cat)).toBe("damaged");
  });

story("a writer's commit counts before its copy is announced", async (world) => {
  const { admit, allow, ann, commitBy, exchange, incidentOf, plant } = world;
  const dan = await admit();
  await allow(dan, "write");
  await plant(commitBy(dan));
  expect([incidentOf(ann), exchange(ann).status.latest?.signer]).toEqual([undefined, dan.peer]);
});

story("an untrusted member that claims a copy cannot pose as a former writer", async (world) => {
  const { admit, ann, commitBy, done, exchange, incidentOf, plant, restart, wait } = world;
  const eve = await admit("keeper");
  await restart(eve);
  const claim = { scope: ann.policy!.id, name: "copy", fields: { ready: true, store: "00" } };
  await done(eve.node.process!.node.scopes.policies.write([claim]));
  await wait();
  expect(ann.policy!.everHolders).toContain(eve.peer);
  await plant(commitBy(eve));
  const recovery = { seeds: [], formerWriters: new Set<string>() };
  expect((await world.round(ann, { recovery })).failure?.code).toBe("formerWriter");
  expect([incidentOf(ann), exchange(ann).status.formerWriter]).toEqual([undefined, eve.peer]);
});

for (const fate of ["dropped", "replaced"])
  story(
    `the entries of a commit that is ${fate} when it is half read are sent again`,
    async (world) => {
      const { ann, bob, commitBy, keys, paths, plant, restart, round, turn, unsentBy, vps } = world;
      const taken = await unsentBy(bob, "taken");
      world.appendOnly(0);
      // An entry from the future stops the reading.
      bob.node.skewMs = vps.node.skewMs = 3_600_000;
      const early = await unsentBy(bob, "early");
      vps.node.skewMs = 0;
      const other = commitBy(bob);
      await plant(commitBy(bob, { records: [taken, early] }));
      world.corrupt();
      await turn(ann);
      expect(await round(ann)).toMatchObject({
        isRead: false,
        failure: { code: "entriesRefused" },
      });
      world.overwrite(paths("commit").at(-1)!);
      await (fate === "dropped" ? restart(vps) : plant(other));
      await round(ann);
      expect([keys(ann), keys(vps)]).toEqual([["taken"], ["taken"]]);
    },
  );

story("a block that opens is refused unless it has its hash", async (world) => {
  const { ann, ask, commitBy, done, exchange } = world;
  const plain = Uint8Array.of(1, 2, 3);
  const { key, sealed: bytes } = sealBlock(new Prng(1), plain);
  const [object, { length }] = [idOf(bytes), bytes];
  await ask(ann, { kind: "put", isForCheckpoint: false, bytes });
  await ask(ann, { kind: "append", bytes: commitBy(ann, { packs: [object] }) });
  world.corrupt();
  const place = { object, objectBytes: length, offset: 0, length, key };
  const blocks = [idOf(plain), noHash].map((hash) => ({ ...place, hash }));
  const [right, wrong] = await done(exchange(ann).blocks.read(blocks));
  expect([[...right!], wrong]).toEqual([[...plain], undefined]);
});

story(
  "a loss stays on record through an interrupted reading, but not for a new copy",
  async (world) => {
    const { ann, damage, incidentOf, manage, paths, restart, round, vps } = world;
    damage(paths("commit")[0]!);
    await round(ann, { verifies: true });
    new Ledger(ann.held!.current.store, vps.peer).update({ basis: "" });
    await restart(ann);
    expect(incidentOf(ann)).toBe("damaged");
    await manage(`keepers/${vps.peer}`, { on: true, removedAt: 1 }, 15_000);
    expect(incidentOf(ann)).toBeUndefined();
  },
);

/** Resolves with a writer that has yet to join, after ann has collected a deletion. */
async function newcomerOf({ admit, allow, ann, collect, put }: Story): Promise<Member> {
  await put(ann, { deleted: "value", a: "a" });
  await put(ann, { deleted: undefined });
  await collect(ann);
  const dan = await admit();
  await allow(dan, "write");
  return dan;
}

describe("a copy does not learn which deletions were collected", () => {
  story("from a damaged log, and vouches for nothing that follows the damage", async (world) => {
    const { ann, damage, keys, paths, restart, round, stop, turn, vps } = world;
    const dan = await newcomerOf(world);
    await commitEach(world, "b", "c");
    const { stamp } = world.log().items.find(({ entry }) => entry.key === "b")!;
    stop(ann);
    damage(paths("commit").at(-2)!);
    await restart(vps);
    await turn(dan);
    world.appendOnly(0);
    await round(dan, { recovery: { seeds: [], formerWriters: new Set() } });
    const { deletions } = dan.held!.sync;
    expect([keys(dan), deletions.knowsCollected]).toEqual([["a", "c"], false]);
    expect(deletions.sealedVector().spans.filter((span) => span.stamp >= stamp)).toEqual([]);
  });

  story("from a log without a vector", async (world) => {
    const { ann, checkpoint, fill, put, turn } = world;
    const dan = await newcomerOf(world);
    await turn(dan);
    await turn(ann);
    fill();
    await put(ann, { held: "x".repeat(20_000) });
    await checkpoint();
    world.appendOnly(0);
    await turn(dan);
    expect(dan.held!.sync.deletions.knowsCollected).toBe(false);
  });
});

story("a holder passes on what it has read", async (world) => {
  const { ann, ask, bob, cat, commitBy, done, keys, meet, restart, turn, unsentBy, wait } = world;
  const records = [await unsentBy(bob, "unsent")];
  meet();
  await turn(ann);
  await restart(cat, 20_000);
  await done(cat.keepers!.stop());
  await ask(bob, { kind: "append", bytes: commitBy(bob, { records }) });
  await wait(7_000);
  expect([keys(ann), ann.held!.sync.neighbours, keys(cat)]).toEqual([
    ["unsent"],
    [cat.peer],
    ["unsent"],
  ]);
});

story(
  "a copy takes nothing before its own writes have their times, or once it has stopped",
  async (world) => {
    const { ann, bob, put, restart, stop, turn, unsentBy, vps } = world;
    const { bundle } = (await unsentBy(bob, "unsent")) as { bundle: Uint8Array };
    stop(vps);
    await turn(ann);
    await put(ann, { alone: "value" });
    const { sync } = ann.held!;
    expect(sync.ingestSealed(bundle, bob.peer)).toBe("later");
    await restart(vps, 10_000);
    expect(sync.ingestSealed(bundle, bob.peer)).toBe("taken");
    sync.stop();
    expect(sync.ingestSealed(bundle, bob.peer)).toBe("later");
  },
);

story(
  "a download that has looked up a block before a checkpoint finds no damage",
  async (world) => {
    const { ann, checkpoint, done, exchange, incidentOf, round, save, vps } = world;
    await save(ann, { a: text("a") });
    const { hash } = world.log().live[0]!.file!;
    const earlier = new Ledger(ann.held!.current.store, vps.peer).find(hash)!;
    await save(ann, { a: "" });
    await checkpoint();
    await world.keepHistory(0);
    expect(await done(exchange(ann).blocks.read([earlier]))).toEqual([undefined]);
    await round(ann);
    expect(incidentOf(ann)).toBeUndefined();
  },
);

story("a keeper that claims a copy cannot sign a commit of its own log", async (world) => {
  const { ann, commitBy, done, exchange, incidentOf, plant, vps, wait } = world;
  const claim = { scope: ann.policy!.id, name: "copy", fields: { ready: true, store: "00" } };
  await done(vps.node.process!.node.scopes.policies.write([claim]));
  await wait();
  await plant(commitBy(vps));
  expect([incidentOf(ann), exchange(ann).status.formerWriter]).toEqual(["damaged", undefined]);
});
