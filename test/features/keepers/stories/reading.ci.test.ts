/** What a holder takes from a keeper's log, and how it repairs one. */
import { describe, expect, test } from "vitest";
import type { Member } from "../../../../sim/keepers/member.ts";
import { idOf, noHash } from "../../../../src/features/keepers/format/commit.ts";
import {
  decodeResponse,
  decodeState,
  encodeCommits,
  encodeResponse,
  encodeState,
  type KeeperState,
} from "../../../../src/features/keepers/protocol.ts";
import { type Story, story, text } from "./story.ts";

const ok = (body: Uint8Array): Uint8Array => encodeResponse({ status: "ok", body });
const noCommits = ok(encodeCommits([]));
const incidentOf = ({ exchange }: Story, laptop: Member) => exchange(laptop).status.incident?.kind;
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
  test.for(Object.keys(cases))("is damage if it is %s", (name) =>
    story(async (world) => {
      const { ann, commitBy, keys, log, plant, turn, unsentBy } = world;
      const [signer, forgery] = await cases[name]!(world);
      const records = [await unsentBy(world.bob, "unsent")];
      await plant(commitBy(signer, { records, ...forgery }));
      await turn(ann);
      expect([keys(ann), incidentOf(world, ann), log().defects]).toEqual([[], "damaged", []]);
      expect(world.paths("commit")).toHaveLength(1);
    })(),
  );

  test(
    "is taken if a writer has signed it",
    story(async (world) => {
      const { ann, bob, commitBy, keys, plant, turn, unsentBy } = world;
      const records = [await unsentBy(bob, "unsent")];
      await plant(commitBy(bob, { records }));
      await turn(ann);
      expect([keys(ann), incidentOf(world, ann)]).toEqual([["unsent"], undefined]);
    }),
  );

  test(
    "stops all rounds if its signer may no longer write, until a recovery takes it",
    story(async (world) => {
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
    }),
  );
});

test(
  "a former holder that has become the keeper cannot sign for the log",
  story(async (world) => {
    const { allow, ann, bob, commitBy, manage, plant, round, turn } = world;
    await turn(bob);
    await turn(ann);
    await allow(bob, "none");
    await manage(`keepers/${bob.peer}`, { on: false });
    await plant(commitBy(bob));
    expect(await round(ann)).toMatchObject({ failure: undefined });
    expect(incidentOf(world, ann)).toBe("damaged");
  }),
);

test(
  "a log with a commit of a later format is left alone",
  story(async ({ ann, bob, laterCommitBy, paths, plant, put, round }) => {
    await plant(laterCommitBy(bob));
    const before = paths("commit");
    await put(ann, { a: "a" });
    expect(await round(ann)).toMatchObject({ failure: { code: "laterFormat" } });
    expect(paths("commit")).toEqual(before);
  }),
);

describe("a writer's commit is damage", () => {
  const cases = {
    "if it does not open": { sealed: new Uint8Array(61) },
    "if it has an invalid bundle": { records: [{ kind: "bundle", bundle: new Uint8Array(9) }] },
    "if it does not continue the log": { previous: noHash },
  } as const;
  test.for(Object.keys(cases) as (keyof typeof cases)[])("%s", (name) =>
    story(async (world) => {
      const { ann, bob, commitBy, keys, log, paths, plant, vps } = world;
      await commitEach(world, "a");
      await plant(commitBy(bob, cases[name] as object));
      expect(incidentOf(world, ann)).toMatch(/damaged|rolledBack/);
      expect([keys(vps), log().defects, paths("commit").length]).toEqual([["a"], [], 1]);
    })(),
  );
});

test(
  "a new reader waits for a writer to seal the log again, and takes that for no damage",
  story(async (world) => {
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
    expect([files(cat), incidentOf(world, cat)]).toEqual([files(ann), undefined]);
    expect(vps.policy!.accessOf(cat.peer)).toBe("read");
  }),
);

test(
  "nothing is exchanged with a keeper that has other rules",
  story(async (world) => {
    const { bob, keys, round, turn } = world;
    await commitEach(world, "a");
    lieAboutState(world, () => ({ audience: noHash }));
    await turn(bob);
    expect(await round(bob)).toMatchObject({ failure: { code: "rulesDiffer" } });
    expect(keys(bob)).toEqual([]);
  }),
);

describe("a writer sends everything again", () => {
  test(
    "after a rollback",
    story(async (world) => {
      const { ann, corrupt, keys, restart, save, vps } = world;
      const earlier = new Map(vps.disk.files);
      await save(ann, { a: text("a", 3) });
      corrupt();
      vps.disk.files = earlier;
      await restart(vps);
      expect([keys(vps), incidentOf(world, ann)]).toEqual([["a"], "rolledBack"]);
    }),
  );

  test.for([1, 2])("after a fork with %i other commits", (count) =>
    story(async (world) => {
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
      expect([keys(ann), keys(vps)]).toEqual(Array(2).fill(["a", ...others]));
      expect(incidentOf(world, ann)).toBe(count === 1 ? "damaged" : "rolledBack");
    })(),
  );

  test(
    "after a rollback to before a checkpoint, although that log is longer",
    story(async (world) => {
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
      expect([keys(vps), incidentOf(world, ann)]).toEqual([["a", "b"], "damaged"]);
    }),
  );

  test(
    "if the keeper withholds the end of its log",
    story(async (world) => {
      const { ann, bob, corrupt, keys, paths, put, turn, vps } = world;
      await turn(bob);
      await put(bob, { b: "b" });
      corrupt(async ({ kind }, honest) => (kind === "commits" ? noCommits : honest()));
      await turn(ann);
      expect([incidentOf(world, ann), paths("commit").length]).toEqual(["damaged", 1]);
      corrupt();
      await turn(bob);
      expect(keys(vps)).toEqual(["b"]);
    }),
  );

  test(
    "if the keeper confirms a commit and drops it",
    story(async (world) => {
      const { ann, corrupt, keys, put, round, vps } = world;
      corrupt(async ({ kind }, honest) => (kind === "append" ? ok(new Uint8Array(0)) : honest()));
      await put(ann, { a: "a" });
      expect((await round(ann)).failure).toBeDefined();
      corrupt();
      await round(ann);
      expect([keys(vps), incidentOf(world, ann)]).toEqual([["a"], "rolledBack"]);
    }),
  );
});

describe("a new copy is not filled", () => {
  test.for([0, 1, 2])("by a log that lacks the commit at %i from its end", (back) =>
    story(async (world) => {
      const { admit, allow, ann, damage, paths, restart, stop, turn, vps } = world;
      const dan = await admit();
      await allow(dan, "write");
      await commitEach(world, "a", "b");
      stop(ann);
      expect(paths("commit")).toHaveLength(3);
      damage(paths("commit").at(-1 - back)!);
      await restart(vps);
      await turn(dan);
      expect([isFilled(dan), incidentOf(world, dan)]).toEqual([false, "damaged"]);
      await turn(ann, 8_000);
      await turn(dan);
      expect([isFilled(dan), world.keys(dan)]).toEqual([true, ["a", "b"]]);
    })(),
  );

  test.for(["first", "middle"])("by a log whose %s commit is skipped", (which) =>
    story(async (world) => {
      const { admit, allow, ann, corrupt, paths, restart, stop, turn, vps } = world;
      const dan = await admit();
      await allow(dan, "write");
      await commitEach(world, "a", "b");
      stop(ann);
      corrupt();
      vps.disk.files.delete(paths("commit")[which === "first" ? 0 : 1]!);
      await restart(vps);
      lieAboutState(world, () => ({ isBroken: false }));
      await turn(dan);
      expect([isFilled(dan), incidentOf(world, dan)]).toEqual([false, "damaged"]);
    })(),
  );

  test(
    "by an empty log, not even in a recovery",
    story(async (world) => {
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
    }),
  );
});

describe("verifying replaces", () => {
  test.for(["a commit", "a segment", "a pack"])("%s that has rotted unnoticed", (what) =>
    story(async (world) => {
      const { ann, cat, damage, files, log, paths, put, round, save, turn } = world;
      await save(ann, { a: text("a", 3) });
      const [pack] = paths("object");
      await put(ann, { long: "x".repeat(1_000) });
      await commitEach(world, "last");
      const segment = paths("object").find((path) => path !== pack);
      damage({ "a commit": paths("commit").at(-2), "a segment": segment, "a pack": pack }[what]!);
      await round(ann);
      expect(incidentOf(world, ann)).toBeUndefined();
      await round(ann, { verifies: true });
      expect([incidentOf(world, ann), log().defects]).toEqual(["damaged", []]);
      await turn(cat);
      expect([files(cat), incidentOf(world, cat)]).toEqual([{ a: text("a", 3) }, undefined]);
    })(),
  );

  test.for(["first", "middle", "last"])("a %s commit that was swapped for another", (which) =>
    story(async (world) => {
      const { ann, bob, commitBy, corrupt, paths, round, vps } = world;
      await commitEach(world, "a", "b");
      const at = { first: 0, middle: 1, last: -1 }[which]!;
      const [path, before] = [paths("commit").at(at)!, paths("commit")[paths("commit").length - 2]];
      const previous = which === "last" ? idOf(vps.disk.files.get(before!)!) : noHash;
      corrupt();
      vps.disk.files.set(path, commitBy(bob, { number: Number(path.slice(-12)), previous }));
      await round(ann, { verifies: true });
      expect([incidentOf(world, ann), world.keys(vps)]).toEqual(["damaged", ["a", "b"]]);
    })(),
  );

  test(
    "nothing in an intact copy",
    story(async (world) => {
      const { ann, paths, put, round, save } = world;
      await save(ann, { a: text("a", 3) });
      await put(ann, { long: "x".repeat(1_000) });
      const before = paths("commit");
      await round(ann, { verifies: true });
      expect([incidentOf(world, ann), paths("commit")]).toEqual([undefined, before]);
    }),
  );
});

describe("another writer's checkpoint is no damage", () => {
  test.for(["commits", "get"])("if it comes just before a request for %s", (kind) =>
    story(async (world) => {
      const { ann, ask, cat, commitBy, corrupt, keys, log, put, stop, turn } = world;
      await put(ann, { long: "x".repeat(1_000) });
      const { state } = ann.held!.current;
      const records = state
        .batchRecordsAfter(0, Infinity)
        .map(({ bundle }) => ({ kind: "bundle", bundle }) as const);
      stop(ann);
      const bytes = commitBy(ann, { isCheckpoint: true, records });
      let checkpoint: Promise<unknown> | undefined;
      corrupt(async (request, honest) => {
        const scope = world.vps.policy!.id;
        if (request.kind === kind)
          await (checkpoint ??= world.vps.keepers!.server.answer(ann.peer, {
            kind: "append",
            bytes,
            scope,
          }));
        return honest();
      });
      await turn(cat);
      expect(await checkpoint).toEqual({ status: "ok" });
      expect([keys(cat), incidentOf(world, cat), log().defects]).toEqual([["long"], undefined, []]);
      expect(await ask(cat, { kind: "state", beginsRound: false })).toMatchObject({ status: "ok" });
    })(),
  );
});

test(
  "a commit with an entry from the future waits until that time",
  story(async (world) => {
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
    expect([keys(ann), incidentOf(world, ann)]).toEqual([["early"], undefined]);
  }),
);
