/** When a copy is ready, when it gives a receipt, and when it may go. */
import { describe, expect, test, vi } from "vitest";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import { scopeLimits } from "../../src/private-namespaces/limits.ts";
import { register } from "../../harness/state.ts";
import { takeViolations } from "../support/violations.ts";
import { admin, Group, type Holder, refillingReader, rule, sharded } from "./fixture.ts";

const hourMs = 3_600_000;

/** Ann has a key, and is not yet connected to Bob. */
async function pair(bobs: "ready" | "filling" = "ready") {
  const group = new Group(sharded(1));
  const [ann, bob] = [group.add(3), group.add(4, bobs)];
  await ann.put("key");
  return { group, ann, bob };
}

type Pair = Awaited<ReturnType<typeof pair>>;

async function meet({ group, ann, bob }: Pair): Promise<void> {
  ann.connect(bob);
  await group.pass(1_000);
}

const stall = ({ stores }: Holder, isStalled = true): void =>
  void (stores.disks.at(-1)!.disk.isStalled = isStalled);

describe("a new copy", () => {
  test("is ready once it has all that a ready writer has", async () => {
    const both = await pair("filling");
    await both.group.pass(1_000);
    expect(both.bob.isReady).toBe(false);
    await expect(both.bob.put("early")).rejects.toThrow("being replaced");
    await meet(both);
    expect([both.bob.isReady, both.bob.keys]).toEqual([true, ["key"]]);
  });

  /** Each returns what ends the obstacle. */
  const obstacles: Record<string, (both: Pair) => Promise<() => unknown>> = {
    "the other is a reader": async ({ group, ann }) => {
      group.set(rule(ann.peer, "read"));
      return () => group.set(rule(ann.peer, "write"));
    },
    "the other is leaving": async ({ ann }) => {
      ann.held.sync.leave();
      return () => (ann.held.sync.isLeaving = false);
    },
    "its clock is behind the other's entries": async ({ bob }) => {
      bob.skewMs = -hourMs;
      return () => (bob.skewMs = 0);
    },
    "it cannot store the entries": async ({ bob }) => {
      const { faults } = bob.stores.disks[0]!.disk;
      faults.full = true;
      return () => (faults.full = false);
    },
    "it cannot get the history": async ({ ann }) => {
      const answer = vi.spyOn(ann.held.sync.history!, "answer").mockReturnValue(undefined);
      return () => answer.mockRestore();
    },
  };

  test.each(Object.keys(obstacles))("is not ready while %s", async (name) => {
    const both = await pair("filling");
    const { group, bob } = both;
    const end = await obstacles[name]!(both);
    await meet(both);
    expect(bob.isReady).toBe(false);
    end();
    bob.held.sync.reconcile();
    await group.pass(20_000);
    expect([bob.isReady, bob.keys]).toEqual([true, ["key"]]);
  });

  test("is not ready after a session with another new copy", async () => {
    const group = new Group();
    const [ann, bob] = [group.add(3, "filling"), group.add(4, "filling")];
    await meet({ group, ann, bob });
    expect(bob.held.sync.fetchedFrom).toContain(ann.peer);
    expect([ann.isReady, bob.isReady]).toEqual([false, false]);
  });

  test("is ready if a manager declares this very store complete", async () => {
    const { group, bob } = await pair("filling");
    const declare = async (peer: string, store: string): Promise<boolean> => {
      group.set({ name: "recovery", fields: { peer, store } });
      await group.pass(10);
      return bob.isReady;
    };
    const { storeText } = bob.held.sync.copy;
    expect(await declare(admin, storeText)).toBe(false);
    expect(await declare(bob.peer, "an earlier store")).toBe(false);
    expect(await declare(bob.peer, storeText)).toBe(true);
  });

  test("of a reader that becomes a writer meanwhile takes the old copy's entries", async () => {
    const group = new Group();
    const writer = group.add(3);
    const reader = await refillingReader(group, writer);
    reader.net.disconnect(writer.net);
    await group.pass(1_000);
    expect([reader.isReady, reader.keys]).toEqual([false, []]);
    group.set(rule(reader.peer, "write"));
    await group.pass(1_000);
    expect([reader.isReady, reader.keys]).toEqual([true, ["unsent"]]);
  });

  test("of a reader gets the old copy's own writes once it may write again", async () => {
    const group = new Group();
    const writer = group.add(3);
    const reader = await refillingReader(group, writer);
    const old = reader.held.serve();
    await group.pass(1_000);
    expect([reader.isReady, reader.keys]).toEqual([true, []]);
    await expect(reader.put("refused")).rejects.toThrow("access has ended");
    group.set(rule(reader.peer, "write"));
    await group.pass(1_000);
    expect(writer.keys).toEqual(["unsent"]);
    await expect(old.node.write(scopeNamespace, [])).rejects.toThrow("being replaced");
  });
});

describe("a handoff", () => {
  const handOff = ({ group, ann, bob }: Pair, ...others: Holder[]): Promise<boolean> =>
    group.finish(ann.held.handOff([bob, ...others].map(({ peer }) => peer)));

  /** Ann gets a key that she does not push. */
  async function connectedPair(bobs?: "filling"): Promise<Pair> {
    const both = await pair();
    await meet(both);
    const { state } = both.ann.held.sync.copy;
    const entries = [register("unpushed", "v")];
    state.author.write([{ namespace: scopeNamespace, entries }], both.ann.clock.wallMs());
    if (bobs) vi.spyOn(both.bob.held.sync.copy, "isReady", "get").mockReturnValue(false);
    return both;
  }

  test("ends with all entries on the other disk, and the copy takes nothing more", async () => {
    const both = await connectedPair();
    const { ann, bob } = both;
    expect(await handOff(both)).toBe(true);
    expect(bob.hasFlushed("unpushed")).toBe(true);
    await expect(ann.put("late")).rejects.toThrow("being replaced");
    await bob.put("bob's");
    expect(ann.keys).toEqual(["key", "unpushed"]);
  });

  const obstacles: Record<string, (both: Pair) => unknown> = {
    "is filling": ({ bob }) =>
      vi.spyOn(bob.held.sync.copy, "isReady", "get").mockReturnValue(false),
    "is leaving too": ({ bob }) => bob.held.sync.leave(),
    "is a reader": ({ group, bob }) => group.set(rule(bob.peer, "read")),
    "takes this one for a reader": ({ group, ann }) => group.set(rule(ann.peer, "read")),
    "cannot flush": ({ bob }) => stall(bob),
    "cannot store the entries": ({ bob }) => (bob.stores.disks[0]!.disk.faults.full = true),
    "cannot get the history": ({ ann }) =>
      vi.spyOn(ann.held.sync.history!, "answer").mockReturnValue(undefined),
  };

  test.each(Object.keys(obstacles))("fails if the other copy %s", async (name) => {
    const both = await connectedPair();
    obstacles[name]!(both);
    expect(await handOff(both)).toBe(false);
    const { isLeaving, copy } = both.ann.held.sync;
    expect([isLeaving, copy.isFrozen]).toEqual([false, false]);
  });

  test("needs a receipt from each holder", async () => {
    const both = await connectedPair();
    const cat = both.group.add(5);
    both.ann.connect(cat);
    await both.group.pass(1_000);
    cat.held.sync.leave();
    expect(await handOff(both, cat)).toBe(false);
  });

  test("does not begin while a holder is not connected, or while another is under way", async () => {
    const both = await connectedPair();
    const { group, ann, bob } = both;
    const { ended } = ann.held.serve();
    expect(await handOff(both, group.add(5))).toBe(false);
    expect(ended.aborted).toBe(false);
    const first = ann.held.handOff([bob.peer]);
    expect(await handOff(both)).toBe(false);
    expect(await group.finish(ann.held.handOver(ann.wait))).toBe(false);
    expect(await group.finish(first)).toBe(true);
  });

  test("waits for a write that was let in, but not for ever", async () => {
    const both = await connectedPair();
    const { group, ann, bob } = both;
    const asked = vi.spyOn(bob.held.sync.receipts, "give");
    stall(ann);
    void ann.held.serve().node.write(scopeNamespace, [register("slow", "v")]);
    expect(await handOff(both)).toBe(false);
    expect(asked).not.toHaveBeenCalled();
    stall(ann, false);
    await group.pass(1_000);
    expect(await handOff(both), "it stays for as long as it has tried").toBe(false);
    await group.pass(scopeLimits.handoffMs);
    void ann.held.serve().node.write(scopeNamespace, [register("last", "v")]);
    expect(await handOff(both)).toBe(true);
    expect(bob.hasFlushed("last")).toBe(true);
  });

  test("leaves a copy alone that has a store set aside", async () => {
    const group = new Group();
    const bob = group.add(3);
    const ann = await refillingReader(group, bob);
    await group.pass(1_000);
    group.set(rule(ann.peer, "write"));
    await group.pass(1_000);
    expect(await handOff({ group, ann, bob })).toBe(false);
    await ann.held.purgeSetAside(1);
    expect(await handOff({ group, ann, bob })).toBe(true);
  });

  test("to nobody violates an invariant", async () => {
    const { ann } = await pair();
    await expect(ann.held.handOff([])).rejects.toThrow("invariant");
    expect(takeViolations()).toEqual(["a copy is handed over to at least one member"]);
  });

  test.each(["handOff", "handOver"])(
    "%s keeps a copy that has wrongly taken a write",
    async (how) => {
      const { group, ann, bob } = await connectedPair();
      const { held } = ann;
      const leaving = how === "handOff" ? held.handOff([bob.peer]) : held.handOver(ann.wait);
      held.sync.isLeaving = false;
      void held.serve().node.write(scopeNamespace, [register("late", "v")]);
      held.sync.isLeaving = true;
      await expect(group.finish(leaving)).rejects.toThrow("invariant");
      expect(takeViolations()).toEqual(["a copy that is leaving takes no writes"]);
      expect([held.sync.isLeaving, held.sync.copy.isFrozen]).toEqual([false, false]);
    },
  );
});

describe("a copy that is to be purged", () => {
  const handOver = ({ group, ann }: Pair): Promise<boolean> =>
    group.finish(ann.held.handOver(ann.wait));

  test("is spare once a ready writer has the same, and takes no more writes", async () => {
    const both = await pair();
    expect(await handOver(both)).toBe(false);
    await both.ann.put("more");
    await meet(both);
    expect(await handOver(both)).toBe(true);
    expect(both.bob.keys).toEqual(["key", "more"]);
    await expect(both.ann.put("late")).rejects.toThrow("being replaced");
  });

  test("is spare if it is empty, unless a write is under way", async () => {
    const { group, bob } = await pair();
    expect(await group.finish(bob.held.handOver(bob.wait))).toBe(true);
    const cat = group.add(5);
    vi.spyOn(cat.held.sync.writes, "write").mockReturnValue(new Promise(() => undefined));
    void cat.held.serve().node.write(scopeNamespace, [register("slow", "v")]);
    expect(await group.finish(cat.held.handOver(cat.wait))).toBe(false);
  });

  const obstacles: Record<string, (both: Pair) => unknown> = {
    "the other is leaving too": ({ bob }) => bob.held.sync.leave(),
    "the other is a reader": ({ group, bob }) => group.set(rule(bob.peer, "read")),
    "the other cannot store its last write": async ({ ann, bob }) => {
      bob.stores.disks[0]!.disk.faults.full = true;
      await ann.put("last");
    },
    "the other refuses its last write": async ({ group, ann }) => {
      ann.stalePolicy = group.policy;
      group.set(rule(ann.peer, "read"));
      await ann.put("last");
    },
    "its last write is in the future": ({ ann }) => {
      const batches = [{ namespace: scopeNamespace, entries: [register("last", "v")] }];
      ann.held.sync.copy.state.author.write(batches, ann.clock.wallMs() + hourMs);
    },
  };

  test.each(Object.keys(obstacles))("is not spare if %s", async (name) => {
    const both = await pair();
    await meet(both);
    await obstacles[name]!(both);
    expect(await handOver(both)).toBe(false);
    expect(both.ann.held.sync.isLeaving).toBe(false);
  });

  test("is not spare while it refills, although its new store is empty", async () => {
    const group = new Group();
    const bob = group.add(3);
    const ann = await refillingReader(group, bob);
    expect(await handOver({ group, ann, bob })).toBe(false);
  });
});
