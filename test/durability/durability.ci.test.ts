import { describe, expect, test } from "vitest";
import { nothing } from "../../src/durability/amount.ts";
import { type DataSet, Obstacle } from "../../src/durability/data-set.ts";
import { because } from "../../src/durability/reasons.ts";
import { Group } from "./group.ts";

function trio() {
  const group = new Group(3);
  const [ann, bob, cat] = group.members;
  return { group, ann: ann!, bob: bob!, cat: cat! };
}

test.each([
  [3, 0],
  [12, 60_000],
])(
  "among %i, a node that stays starved defers audits by %i ms, but not those of sync",
  async (size, deferredMs) => {
    const group = new Group(size);
    const [ann, others] = [group.members[0]!, group.members.slice(1)];
    ann.clock.slowdown = () => 6;
    ann.put("a");
    ann.sendTo(...others);
    await group.run(0.9 * deferredMs);
    expect(ann.called.size).toBe(0);
    await group.run(12_000);
    expect(ann.report.onlyHere.items).toBe(0);
    ann.put("b");
    ann.sendTo(...others);
    expect((await ann.sync()).copies).toBeGreaterThan(0);
    expect(group.time.nowMs).toBeLessThan(deferredMs + 20_000);
  },
);

describe("holders that are no neighbours", () => {
  const check = { withinMs: 5_000, signal: new AbortController().signal };

  function sparse(neighbours: number) {
    const group = new Group(12);
    const [ann, ...others] = group.members;
    for (const member of others.slice(neighbours)) member.isNeighbour = false;
    ann!.put("a");
    return { group, ann: ann!, others };
  }

  test("are not dialled, nor called silent, if a neighbour confirms", async () => {
    const { group, ann, others } = sparse(1);
    ann.sendTo(...others);
    await group.run(100_000);
    await group.finish(ann.durability.refresh());
    const [report] = await group.finish(ann.durability.check(check));
    expect(report!.holders.filter(({ contact }) => contact !== "online")).toEqual([]);
    expect(ann.called.size).toBe(1);
    await group.finish(ann.durability.check({ ...check, asksAll: true }));
    expect(ann.called.size).toBe(others.length);
  });

  test.each([0, 1])(
    "confirm what %i neighbours do not, and few are dialled",
    async (neighbours) => {
      const { group, ann, others } = sparse(neighbours);
      await group.run(100_000);
      ann.sendTo(others[2]!);
      await group.run(200_000);
      expect(ann.report.onlyHere.items).toBe(0);
      expect(ann.called.size).toBe(3);
    },
  );

  test("are all asked before a farewell reports a loss, even while a neighbour hangs", async () => {
    const { group, ann, others } = sparse(1);
    others[0]!.link = "cut";
    ann.sendTo(others.at(-1)!);
    expect(await group.finish(ann.durability.check(check))).toMatchObject([
      { onlyHere: { items: 0 } },
    ]);
  });

  test("do not stay silent for ever after one failed request", async () => {
    const { group, ann, others } = sparse(1);
    others.at(-1)!.link = "cut";
    await group.finish(ann.durability.check({ ...check, withinMs: 30_000 }));
    expect(ann.report.holders.at(-1)!.contact).toBe("silent");
    await group.run(100_000);
    expect(ann.report.holders.at(-1)!.contact).toBe("online");
  });
});

describe("sync", () => {
  test("waits for as many members as asked, and says who lacks what", async () => {
    const { ann, bob, cat } = trio();
    ann.put("a", "b");
    expect(await ann.sync()).toMatchObject({ outcome: "timeout", copies: 0 });
    ann.sendTo(cat);
    expect(await ann.sync()).toMatchObject({ outcome: "synced", copies: 1 });
    const members = [{ lacks: { items: 2 } }, {}];
    for (const goal of [{ copies: 2 }, { members: "all" as const }, { members: [bob.peer] }])
      expect(await ann.sync(goal)).toMatchObject({ outcome: "timeout", members });
    ann.sendTo(bob);
    expect(await ann.sync({ members: "all" })).toMatchObject({ outcome: "synced", copies: 2 });
  });

  test("waits for what the other member has", async () => {
    const { ann, bob } = trio();
    bob.put("a");
    const members = [{ lacks: { items: 0 }, offers: { items: 1 } }, {}];
    expect(await ann.sync({ members: [bob.peer] })).toMatchObject({ outcome: "timeout", members });
  });

  test("does not count a member that declines a part, and waits for it only if strict", async () => {
    const { ann, bob } = trio();
    ann.data.snapshot = async () => ({
      version: "",
      isEmpty: false,
      audit: async (_, peer) => (peer === bob.peer ? { items: 1, bytes: 1, declined: 1 } : nothing),
      release() {},
    });
    const members = [bob.peer];
    expect(await ann.sync({ members })).toMatchObject({ outcome: "synced", copies: 1 });
    expect(await ann.sync({ members, isStrict: true })).toMatchObject({ outcome: "timeout" });
  });

  test("waits for its scan, even if no copy is wanted", async () => {
    const { group, ann } = trio();
    const { snapshot } = ann.data;
    ann.data.snapshot = (options) => ann.clock.sleep(2_000).then(() => snapshot(options));
    expect(await ann.sync({ copies: 0 })).toMatchObject({ outcome: "synced" });
    expect(group.time.nowMs).toBeGreaterThanOrEqual(2_000);
  });

  test("needs no member only if there is no data", async () => {
    const [alone] = new Group(1).members;
    expect(await alone!.sync()).toMatchObject({ outcome: "synced" });
    alone!.put("a");
    expect(await alone!.sync()).toMatchObject({ outcome: "timeout" });
  });

  test("forgets a member's audit once its copy is replaced", async () => {
    const { group, ann, bob, cat } = trio();
    ann.put("a");
    ann.sendTo(bob);
    group.time.after(1_000, () => {
      bob.copy = "another";
      bob.data.answer = () => Promise.reject(new Obstacle("filling"));
      ann.sendTo(cat);
    });
    expect(await ann.sync({ copies: 2 })).toMatchObject({ outcome: "timeout", copies: 1 });
  });

  test("fails for what this node withholds, and only reports what the other does", async () => {
    const { ann, bob } = trio();
    const { snapshot } = bob.data;
    bob.data.snapshot = async (options) => ({
      ...(await snapshot(options)),
      withheld: () => ({ items: 1, bytes: 5 }),
    });
    expect(await bob.sync()).toMatchObject({ outcome: "timeout", withheld: { items: 1 } });
    const members = [{ offers: { declined: 1 } }, {}];
    expect(await ann.sync({ members: [bob.peer] })).toMatchObject({ outcome: "synced", members });
  });

  test("includes what was withheld as soon as it is on offer", async () => {
    const { group, ann, bob } = trio();
    const { snapshot } = ann.data;
    ann.data.withheld = () => ({ items: Number(group.time.nowMs < 2_000), bytes: 0 });
    ann.data.snapshot = async (options) => {
      const withheld = ann.data.withheld!();
      return { ...(await snapshot(options)), withheld: () => withheld };
    };
    group.time.at(1_999, () => ann.put("a"));
    group.time.at(3_000, () => ann.sendTo(bob));
    expect(await ann.sync()).toMatchObject({ outcome: "synced" });
    expect(group.time.nowMs).toBeGreaterThan(3_000);
  });

  describe("of content that members decline until they pin it", () => {
    const reason = "it is pinned only here";

    function pinnedElsewhereAt(atMs: number) {
      const { group, ann } = trio();
      ann.data.snapshot = async () => {
        let isConfirmed = false;
        return {
          version: "",
          isEmpty: false,
          withheld: () => (isConfirmed ? nothing : { ...nothing, reason }),
          audit: async () => {
            isConfirmed = group.time.nowMs >= atMs;
            return isConfirmed ? nothing : { items: 1, bytes: 1, declined: 1 };
          },
          release() {},
        };
      };
      return ann;
    }

    test("gives the reason whenever it times out", async () => {
      for (let timeoutMs = 100; timeoutMs <= 4_000; timeoutMs += 50) {
        expect(
          await pinnedElsewhereAt(Infinity).sync({ timeoutMs }),
          `${timeoutMs} ms`,
        ).toMatchObject({
          phase: "waiting",
          withheld: { reason },
        });
      }
    });

    test("succeeds if a member pins it meanwhile", async () => {
      expect(await pinnedElsewhereAt(2_000).sync()).toMatchObject({ outcome: "synced" });
    });
  });

  test("succeeds only when a power cut takes nothing", async () => {
    const { ann, bob } = trio();
    for (let count = 0; count < 20; count++) {
      ann.put(`key ${count}`);
      ann.sendTo(bob);
    }
    expect(await ann.sync({ members: [bob.peer] })).toMatchObject({ outcome: "synced" });
    expect(bob.disk.powerCut(bob.clock.monotonicMs())).toBe(0);
  });

  test("is not prolonged by later writes of either side", async () => {
    const { group, ann, bob } = trio();
    ann.put("a");
    group.time.after(1_000, () => ann.sendTo(bob));
    for (let atMs = 100; atMs < 6_000; atMs += 50)
      group.time.after(atMs, () => [ann, bob].forEach((each) => each.put("hot", `${atMs}`)));
    expect(await ann.sync()).toMatchObject({ outcome: "synced" });
  });

  test("does not pass because an unsent value was overwritten meanwhile", async () => {
    const { group, ann } = trio();
    ann.put("a");
    group.time.after(100, () => ann.put("a"));
    expect(await ann.sync()).toMatchObject({ outcome: "timeout" });
  });

  test.each([
    ["cut", "silent"],
    ["offline", "offline"],
  ] as const)(
    "does not count a member that is %s, whatever it confirmed before",
    async (link, contact) => {
      const { ann, bob } = trio();
      ann.put("a");
      ann.sendTo(bob);
      await ann.sync();
      bob.link = link;
      expect(await ann.sync({ timeoutMs: undefined })).toMatchObject({
        outcome: "timeout",
        members: [{ contact }, {}],
      });
    },
  );

  test("without a timeout, outlasts a slow transfer", async () => {
    const { group, ann, bob } = trio();
    for (const key of "abcde") ann.put(key);
    for (const [at, { bundle }] of ann.state.batchRecordsAfter(0, Infinity).entries())
      group.time.after(at * 20_000, () => bob.state.ingest(bundle, ann.peer, bob.clock.wallMs()));
    expect(await ann.sync({ timeoutMs: undefined })).toMatchObject({ outcome: "synced" });
  });

  test("without a timeout, outlasts the other member's long scan", async () => {
    const { ann, bob } = trio();
    const { snapshot } = bob.data;
    bob.data.snapshot = (options) => bob.clock.sleep(100_000).then(() => snapshot(options));
    expect(await ann.sync({ members: [bob.peer], timeoutMs: undefined })).toMatchObject({
      outcome: "synced",
    });
  });

  test("passes on a member's obstacle, but not to one without access", async () => {
    const { ann, bob, cat } = trio();
    ann.put("a");
    ann.sendTo(bob, cat);
    for (const { data } of [bob, cat]) data.answer = () => Promise.reject(new Obstacle("paused"));
    cat.data.mayAsk = () => false;
    const members = ["paused", "it has no copy"].map((reason) => ({ lacks: { items: 1, reason } }));
    expect(await ann.sync()).toMatchObject({ outcome: "timeout", members });
  });
});

describe("the report", () => {
  test("has a write as only here until a member confirms it, and remembers that offline", async () => {
    const { group, ann, bob, cat } = trio();
    ann.put("a");
    await group.run(3_000);
    expect(ann.report.onlyHere.items).toBe(1);
    ann.sendTo(bob);
    await group.run(5_000);
    bob.link = cat.link = "offline";
    ann.start(ann.durability.receipts());
    expect(ann.report).toMatchObject({
      onlyHere: { items: 0 },
      holders: [{ lacks: { items: 0 } }, { lacks: { items: 1 } }],
    });
    ann.put("b", "c");
    expect(ann.report).toMatchObject({
      onlyHere: { items: 2 },
      holders: [{ lacks: { items: 2 } }, { lacks: { items: 3 } }],
    });
  });

  test("takes a member's own writes as safe until its copy is gone", async () => {
    const { group, ann, bob, cat } = trio();
    cat.link = "offline";
    bob.put("a");
    bob.sendTo(ann);
    expect(ann.report.onlyHere.items).toBe(0);
    await group.run(1_000);
    bob.copy = "a new store";
    expect(ann.report.onlyHere.items).toBe(1);
    group.members.splice(1, 1);
    expect(ann.report.onlyHere.items).toBe(1);
  });

  test.each([
    [true, 1],
    [false, 2],
  ])("after an obstacle with isPause %s has %i only here", async (isPause, items) => {
    const { group, ann, bob } = trio();
    ann.put("a");
    ann.sendTo(bob);
    await group.run(1_000);
    bob.data.answer = () => Promise.reject(new Obstacle("not now", { isPause }));
    expect(await ann.sync()).toMatchObject({ outcome: "timeout" });
    ann.put("b");
    expect(ann.report.onlyHere.items).toBe(items);
  });

  test("is refreshed within a moment, also over a cut link", async () => {
    const { group, ann, bob, cat } = trio();
    cat.link = "cut";
    ann.put("a");
    ann.sendTo(bob, cat);
    const holders = [{ lacks: { items: 0 } }, { lacks: { items: 1 } }];
    expect(await group.finish(ann.durability.refresh())).toMatchObject([{ holders }]);
    expect(group.time.nowMs).toBeLessThan(400);
  });

  test("of a check names the members that did not answer", async () => {
    const { group, ann, cat } = trio();
    cat.link = "cut";
    const checked = ann.durability.check({ withinMs: 1_000, signal: new AbortController().signal });
    expect(await group.finish(checked)).toMatchObject([
      { holders: [{ contact: "online" }, { contact: "silent" }] },
    ]);
  });

  test("costs a few requests for each member after a write, and then nothing", async () => {
    const group = new Group(20);
    const [ann, ...others] = group.members;
    ann!.put("a");
    ann!.sendTo(...others);
    await group.run(100_000);
    expect(group.calls).toBe(3 * 20);
    await group.finish(ann!.durability.refresh());
    await group.run(100_000);
    group.calls = 0;
    await group.finish(ann!.durability.refresh());
    expect(group.calls).toBe(0);
    expect(group.members.filter(({ clock }) => clock.pending > 0)).toHaveLength(0);
  });
});

test("a sync with a keeper ends if a deletion is held only after the keeper's first answer", async () => {
  const [ann, vps] = new Group(2).members;
  const missing = { items: 200, bytes: 1_500 };
  const { snapshot } = ann!.data;
  const offers = [nothing];
  const withheld = () => ({ ...missing, ...because("deletionsHeld") });
  const folder: DataSet = {
    ...ann!.data,
    id: "folder",
    keepers: [vps!.peer],
    offersOf: async () => offers.pop() ?? missing,
    whyStalled: () => because("deletionsHeld"),
    withheld,
    snapshot: async (options) => ({
      ...(await snapshot(options)),
      audit: async () => missing,
      withheld,
    }),
  };
  ann!.put("a");
  ann!.sendTo(vps!);
  ann!.more = [folder];
  expect(await ann!.sync({ members: [vps!.peer] })).toMatchObject({ isBlocked: true });
});

test("sync audits a holder again if the recipients of its copy have changed", async () => {
  const { group, ann, bob, cat } = trio();
  let audience = "ann";
  ann.data.audienceOf = (peer) => (peer === bob.peer ? audience : undefined);
  ann.put("a");
  ann.sendTo(bob);
  const { answer } = bob.data;
  group.time.after(1_000, () => {
    audience = "ann and a newcomer";
    bob.data.answer = () => Promise.reject(new Obstacle("filling"));
    ann.sendTo(cat);
  });
  group.time.after(6_000, () => (bob.data.answer = answer));
  expect(await ann.sync({ copies: 2, timeoutMs: 20_000 })).toMatchObject({ outcome: "synced" });
  expect(group.time.nowMs).toBeGreaterThan(6_000);
});
