/** One fact at a time that lets a member drop a copy, or keeps it from that. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Handover } from "../../../../../src/features/files/shares/copies/handover.ts";
import { RemoteCopies } from "../../../../../src/features/files/shares/copies/remote-copies.ts";
import { takeViolations } from "../../../../support/violations.ts";
import { damageBlock } from "../../../../../harness/shares/damage.ts";
import { signal } from "../member-of-test.ts";
import { idleGroup, v1, v2, v3 } from "./idle-group.ts";

/** Bob and Cat have replicas of Ann's share, which wants two copies. */
async function trio() {
  const group = idleGroup();
  const { join, network, share } = group;
  const [bob, cat, ann] = [await join("bob"), await join("cat"), await join("ann")];
  share("photos", [v1]);
  for (const each of [bob, cat, ann]) await each.hold(v1, each === ann ? "shared" : "kept");
  bob.held.add(v1.root, "photos");
  /** Runs once, when the last read that Bob needs has been answered. */
  const afterReads = (change: () => unknown): void => {
    let reads = 0;
    network.onAnswered = async (_asker, dataSet) => {
      if (dataSet === "share-reads" && ++reads === 2) await change();
    };
  };
  /** Replaces Cat's first answers about its read. */
  const catAnswers = (...answers: ("lost" | "reading")[]): void => {
    const spy = vi.spyOn(network.answerers.get("cat")![1]!, "answer");
    for (const answer of answers) {
      if (answer === "lost") spy.mockRejectedValueOnce(new Error("lost"));
      else spy.mockResolvedValueOnce(Uint8Array.of(2));
    }
  };
  return { ...group, ann, bob, cat, afterReads, catAnswers };
}

type Trio = Awaited<ReturnType<typeof trio>>;
type Cases = Record<string, (group: Trio) => unknown>;

const missing = { copy: "missing", detail: "", bytes: 0 } as const;

describe("a replica", () => {
  const goes: Cases = {
    "two others prove theirs": () => undefined,
    "it is also cached and used": ({ bob }) => bob.hold(v1, "cached", "used"),
    "the connection is metered": ({ settings }) => void (settings.concurrent = 0),
    "a few questions are lost during a long read": ({ catAnswers }) =>
      catAnswers("lost", "lost", "reading", "lost", "lost"),
    "a third holder stands in for a damaged one": async ({ cat, join, share }) => {
      share("photos", [v1], { copiesMax: 4 });
      await (await join("dan")).hold(v1, "kept");
      damageBlock(cat, v1.blocks[1]!.cid);
    },
  };

  const stays: Cases = {
    "it is pinned": ({ bob }) => bob.hold(v1, "pinned"),
    "it is about to be shared here": ({ bob }) => bob.hold(v1, "shared"),
    "this member owns the share": ({ share }) => share("photos", [v1], { owner: "bob" }),
    "it is also an earlier version of another name": ({ bob, share }) => {
      share("album", [v2]);
      bob.held.add(v1.root, "album");
    },
    "a holder reports no copy": ({ cat }) => cat.shares.setHeld(v1.root, false),
    "a holder is suspected, though it answers": ({ bob, network }) => {
      const members = bob.candidates.list();
      vi.spyOn(bob.candidates, "list").mockReturnValue(
        members.map((each) => (each.peer === "cat" ? { ...each, status: "suspect" } : each)),
      );
      network.changed();
    },
    "a holder has only cached its copy": async ({ cat }) => {
      await cat.hold(v1, "cached");
      cat.blocks.release(v1.cid, "kept");
    },
    "a holder finds damage when it reads": ({ cat }) => damageBlock(cat, v1.blocks[1]!.cid),
    "a holder sends no blocks": ({ bob }) =>
      vi.spyOn(bob.fetcher, "probe").mockResolvedValueOnce(missing),
    "a holder stops answering during its read": ({ catAnswers }) =>
      catAnswers("lost", "lost", "lost"),
    "a holder withdraws its report during its read": ({ cat, catAnswers, network }) => {
      catAnswers("reading");
      network.onAnswered = async (_asker, dataSet) => {
        if (dataSet === "share-reads") await cat.shares.setHeld(v1.root, false);
      };
    },
    "a holder drops its copy after the read": ({ cat, afterReads }) =>
      afterReads(() => cat.blocks.release(v1.cid, "kept")),
    "the share asks for more copies after the reads": ({ share, afterReads }) =>
      afterReads(() => share("photos", [v1], { copiesMin: 3 })),
    "the share is replaced after the reads": ({ share, afterReads, ann, cat }) =>
      afterReads(() => {
        for (const { held } of [ann, cat]) held.add(v1.root, "photos");
        share("photos", [v2]);
      }),
  };

  test.each(Object.keys(goes))("goes if %s", async (fact) => {
    const group = await trio();
    await goes[fact]!(group);
    expect(await group.bob.proof.dropReplica(v1.root)).toBe(true);
    expect(group.bob.reasonsOf(v1)).not.toContain("kept");
    expect(group.network.holders(v1.root)).not.toContain("bob");
  });

  test.each(Object.keys(stays))("stays if %s", async (fact) => {
    const group = await trio();
    await stays[fact]!(group);
    expect(await group.bob.proof.dropReplica(v1.root)).toBe(false);
    expect(group.bob.reasonsOf(v1)).toContain("kept");
  });

  test("stays if it is wanted again by the end of the proof", async () => {
    const { bob, afterReads } = await trio();
    let isUnwanted = true;
    afterReads(() => (isUnwanted = false));
    expect(await bob.proof.dropReplica(v1.root, () => isUnwanted)).toBe(false);
    expect(isUnwanted).toBe(false);
  });

  test("stays even if one holder is counted twice", async () => {
    const { bob } = await trio();
    const bug = vi.spyOn(RemoteCopies.prototype, "holdersOf").mockReturnValue(["ann", "ann"]);
    onTestFinished(() => bug.mockRestore());
    expect(await bob.proof.dropReplica(v1.root)).toBe(false);
    expect(takeViolations()).toEqual(["enough copies of a share remain when one is dropped"]);
    expect(bob.reasonsOf(v1)).toBe("kept");
  });

  test.each([
    ["more holders than it needs", 1, 1],
    ["too few holders that pass the audit", 2, 0],
  ])("is not read needlessly by %s", async (_holders, copiesMin, count) => {
    const { ann, bob, cat, share } = await trio();
    share("photos", [v1], { copiesMin });
    if (count === 0) cat.blocks.release(v1.cid, "kept");
    const reads = [ann, cat].map(({ local }) => vi.spyOn(local, "isIntact"));
    expect(await bob.proof.dropReplica(v1.root)).toBe(count > 0);
    expect(reads.flatMap(({ mock }) => mock.calls)).toHaveLength(count);
  });

  const handovers: [fact: string, reasons: string, arrange: Cases[string]][] = [
    ["is handed over", "", () => undefined],
    ["stays if a job uses it", "kept,used", ({ bob }) => bob.hold(v1, "used")],
    ["stays if it was never whole", "kept", ({ bob }) => bob.held.remove(v1.root, "photos")],
    ["is not offered if it is pinned", "pinned,kept", ({ bob }) => bob.hold(v1, "pinned")],
  ];

  test.each(handovers)("over the quota %s", async (_fact, reasons, arrange) => {
    const group = await trio();
    const { bob } = group;
    await arrange(group);
    vi.spyOn(bob.blocks, "trim").mockResolvedValue(1);
    vi.spyOn(bob.blocks, "usage").mockReturnValue({ ...bob.blocks.usage(), quotaBytes: 0 });
    await new Handover(bob).round(signal);
    expect([bob.reasonsOf(v1), bob.shares.leaving(v1.root)]).toEqual([reasons, []]);
  });
});

describe("an earlier version", () => {
  const elsewhere = async ({ ann, cat }: Trio): Promise<void> => {
    for (const each of [ann, cat]) await each.hold(v2, "kept");
  };

  const goes: Cases = {
    "its successor is kept here": ({ bob }) => bob.hold(v2, "kept"),
    "two others prove its successor": elsewhere,
    "one concurrent successor is here, and the other elsewhere": async (group) => {
      group.share("photos", [v2, v3]);
      await elsewhere(group);
      await group.bob.hold(v3, "pinned");
    },
  };

  const stays: Cases = {
    "its successor is only cached here": ({ bob }) => bob.hold(v2, "cached"),
    "only a job uses its successor here": ({ bob }) => bob.hold(v2, "used"),
    "its successor is marked as incomplete": async ({ bob }) => {
      await bob.hold(v2, "kept");
      bob.blocks.markIncomplete(v2.cid);
    },
    "its successor is damaged": async ({ bob }) => {
      await bob.hold(v2, "kept");
      damageBlock(bob, v2.blocks[1]!.cid);
    },
    "one of two concurrent successors has no copies": async ({ bob, share }) => {
      share("photos", [v2, v3]);
      await bob.hold(v2, "kept");
    },
    "it is one of two concurrent versions": async ({ bob, share }) => {
      share("photos", [v1, v2]);
      await bob.hold(v2, "kept");
    },
    "its name is missing": ({ share }) => share("photos", []),
  };

  test.each([
    ...Object.entries(goes).map(([fact, arrange]) => [`goes if ${fact}`, arrange, true] as const),
    ...Object.entries(stays).map(
      ([fact, arrange]) => [`stays if ${fact}`, arrange, false] as const,
    ),
  ])("%s", async (_fact, arrange, isDropped) => {
    const group = await trio();
    group.share("photos", [v2]);
    await arrange(group);
    expect(await group.bob.proof.dropEarlier(v1.root, "photos")).toBe(isDropped);
    expect(group.bob.held.has(v1.root)).toBe(!isDropped);
  });
});

describe("an unpinned copy that has no proof", () => {
  const cases: [outcome: string, reasons: string, arrange: Cases[string]][] = [
    ["becomes a replica of its share", "kept", ({ bob }) => bob.held.remove(v1.root, "photos")],
    ["stays as an earlier version", "kept", ({ share }) => share("photos", [v2])],
    ["goes if its share was removed", "", ({ share }) => share("photos", [])],
  ];

  test.each(cases)("%s", async (_outcome, reasons, arrange) => {
    const group = await trio();
    const { bob, network } = group;
    await bob.pins.add(v1.root, null);
    bob.blocks.release(v1.cid, "kept");
    network.setStatus("cat", "failed");
    await arrange(group);
    await bob.files.unpin(v1.root);
    expect(bob.reasonsOf(v1)).toBe(reasons);
  });
});

test.each([
  ["was a replica before its pin stays one", ["kept"], "kept"],
  ["was only pinned goes once others have proved theirs", [], ""],
] as const)("a copy that %s", async (_outcome, before, after) => {
  const { bob } = await trio();
  await bob.pins.add(v1.root, null);
  if (before.length === 0) bob.blocks.release(v1.cid, "kept");
  await bob.files.unpin(v1.root);
  expect(bob.reasonsOf(v1)).toBe(after);
});
