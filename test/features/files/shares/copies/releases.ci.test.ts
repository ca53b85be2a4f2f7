/** When a member releases a copy without a proof, since no name needs it any more. */
import { describe, expect, test, vi } from "vitest";
import type { RetentionReason } from "../../../../../src/features/files/shares/blocks/index-rows.ts";
import { ShareCleanup } from "../../../../../src/features/files/shares/copies/share-cleanup.ts";
import { Succession } from "../../../../../src/features/files/shares/copies/succession.ts";
import { fileLimits } from "../../../../../src/features/files/shares/limits.ts";
import { damageBlock } from "../../../../../harness/shares/damage.ts";
import { patience, signal } from "../member-of-test.ts";
import { idleGroup, v1, v2, v3 } from "./idle-group.ts";

/** Bob has had the first version of `photos` for a while. The name is removed unless the test shares it. */
async function holder(...reasons: RetentionReason[]) {
  const group = idleGroup();
  const { network, settings } = group;
  const bob = await group.join("bob");
  await bob.hold(v1, ...reasons);
  bob.held.add(v1.root, "photos");
  settings.wallMs += 2 * fileLimits.shareSettleMs;
  settings.concurrent = 0;
  vi.spyOn(bob.shares, "isRemoved").mockImplementation((name) => !bob.shares.get(name).length);
  /** Runs once, while Bob withdraws the report of his copy. */
  const onWithdrawal = (change: () => unknown, call = 1): void => {
    const { setHeld } = network.stateOf("bob");
    let calls = 0;
    vi.spyOn(bob.shares, "setHeld").mockImplementation(async (root, isHeld) => {
      await setHeld(root, isHeld);
      if (!isHeld && ++calls === call) await change();
    });
  };
  const outcome = (): string =>
    [bob.reasonsOf(v1) || "gone", ...(network.holders(v1.root).length ? ["reported"] : [])].join(
      " ",
    );
  return { ...group, bob, onWithdrawal, outcome };
}

type Holder = Awaited<ReturnType<typeof holder>>;
type Case = [story: string, RetentionReason[], outcome: string, arrange?: (h: Holder) => unknown];

/** Resolves after one scan, since the next would repair what it did wrong. */
async function scanOnce({ bob }: Holder): Promise<void> {
  const { replicator } = bob;
  const before = replicator.shortShares;
  const scanned = Promise.withResolvers<void>();
  vi.spyOn(bob.announcer, "update").mockImplementation(() => {
    void replicator.stop();
    scanned.resolve();
  });
  await Promise.all([replicator.releaseUnneeded(), scanned.promise]);
  expect(replicator.shortShares).not.toBe(before);
}

describe("a scan", () => {
  const replaced = ({ share }: Holder): void => share("photos", [v2]);
  const justStored = (reason: RetentionReason) => (h: Holder) => h.bob.hold(v1, reason);
  const partial = ({ bob, share }: Holder): void => {
    share("photos", [v1], { copiesMin: 1 });
    bob.blocks.markIncomplete(v1.cid);
  };
  const partialAndUnneeded = async (h: Holder): Promise<void> => {
    await (await h.join("ann")).hold(v1, "shared");
    partial(h);
    h.bob.held.remove(v1.root, "photos");
  };

  test.each<Case>([
    ["releases a replica of a removed share", ["kept"], "gone"],
    ["releases it even if it has just arrived", ["kept"], "gone", justStored("kept")],
    ["releases an own share that another member removed", ["shared"], "gone"],
    ["leaves a pin alone", ["pinned", "kept"], "pinned,kept"],
    ["spares what is about to be shared", ["kept"], "kept,shared reported", justStored("shared")],
    [
      "spares the report of what has just been stored",
      ["used"],
      "used reported",
      justStored("used"),
    ],
    ["keeps a replica", ["kept"], "kept reported", ({ share }) => share("photos", [v1])],
    [
      "keeps an own share",
      ["shared"],
      "shared reported",
      ({ share }) => share("photos", [v1], { owner: "bob" }),
    ],
    [
      "makes a replica of a share that was taken over",
      ["shared"],
      "kept reported",
      ({ share }) => share("photos", [v1]),
    ],
    ["keeps an earlier version", ["kept"], "kept reported", replaced],
    [
      "keeps an earlier version that a job uses",
      ["used", "cached"],
      "kept,cached,used reported",
      replaced,
    ],
    ["makes no replica of a pinned earlier version", ["pinned"], "pinned reported", replaced],
    ["keeps no earlier version that is only cached", ["cached"], "cached", replaced],
    [
      "keeps a copy whose name may only be missing from the state",
      ["kept"],
      "kept reported",
      ({ bob }) => vi.spyOn(bob.shares, "isRemoved").mockReturnValue(false),
    ],
    [
      "keeps a copy that is shared again meanwhile",
      ["kept"],
      "kept",
      ({ onWithdrawal, share }) => onWithdrawal(() => share("album", [v1])),
    ],
    [
      "keeps a copy that is shared and replaced again meanwhile",
      ["kept"],
      "kept",
      ({ onWithdrawal, bob }) => onWithdrawal(() => bob.held.add(v1.root, "album"), 2),
    ],
    ["keeps the rest of a damaged replica", ["kept"], "kept", partial],
    [
      "keeps the rest of a damaged earlier version",
      ["kept"],
      "kept reported",
      (h) => {
        replaced(h);
        h.bob.blocks.markIncomplete(v1.cid);
      },
    ],
  ])("%s", async (_story, reasons, expected, arrange) => {
    const h = await holder(...reasons);
    await arrange?.(h);
    await scanOnce(h);
    // The report of earlier versions follows the releases.
    expect(h.outcome().split(" ")[0]).toBe(expected.split(" ")[0]);
    if (h.bob.blocks.root(v1.cid)?.complete !== false) expect(h.outcome()).toBe(expected);
  });

  test.each([
    ["releases what an interrupted fetch left", "kept", ""],
    ["makes no replica of what a job has only in part", "used", "used"],
  ] as const)("%s", async (_story, reason, expected) => {
    const h = await holder(reason);
    await partialAndUnneeded(h);
    await scanOnce(h);
    expect(h.bob.reasonsOf(v1)).toBe(expected);
  });

  test.each(["is removed", "has enough copies"])(
    "keeps what a running fetch has stored, though the share %s",
    async (change) => {
      const h = await holder("pinned");
      const { bob, network, settings, share } = h;
      await (await h.join("ann")).hold(v2, "shared");
      share("album", [v2]);
      settings.concurrent = 1;
      const transfer = Promise.withResolvers<void>();
      const isFetching = (network.onTransferred = vi.fn(() => transfer.promise));
      await bob.replicator.releaseUnneeded();
      await vi.waitUntil(() => isFetching.mock.calls.length > 0, patience);
      share("album", change === "is removed" ? [] : [v2], { copiesMin: 1 });
      await bob.replicator.releaseUnneeded();
      const during = bob.reasonsOf(v2);
      transfer.resolve();
      expect(during).toBe("kept");
    },
  );
});

describe("removing or replacing a share", () => {
  const sharedAgain = ({ bob }: Holder): Promise<void> => bob.hold(v1, "shared");

  test.each<Case>([
    ["releases its copy", ["shared", "kept"], "gone"],
    ["leaves a pin", ["shared", "pinned"], "pinned"],
    [
      "keeps a version that is still current",
      ["shared"],
      "shared reported held",
      ({ share }) => share("photos", [v1, v2]),
    ],
    [
      "keeps what this member shares under another name",
      ["shared"],
      "shared reported",
      ({ share }) => share("album", [v1], { owner: "bob" }),
    ],
    [
      "keeps what another member shares",
      ["shared"],
      "shared reported",
      ({ share }) => share("album", [v1]),
    ],
    [
      "keeps the earlier version of another name",
      ["shared"],
      "shared reported",
      ({ bob }) => bob.held.add(v1.root, "album"),
    ],
    ["keeps what is being shared again", ["shared"], "shared reported", sharedAgain],
    [
      "keeps what is shared again during the withdrawal",
      ["shared"],
      "shared reported",
      (h) => h.onWithdrawal(() => sharedAgain(h)),
    ],
    [
      "keeps what gets another name during the withdrawal",
      ["shared"],
      "shared",
      ({ bob, onWithdrawal }) => onWithdrawal(() => bob.held.add(v1.root, "album")),
    ],
  ])("%s", async (_story, reasons, expected, arrange) => {
    const h = await holder(...reasons);
    h.share("other", [v3]);
    await arrange?.(h);
    await new ShareCleanup(h.bob).release("photos", [v1]);
    const isHeld = h.bob.held.namesOf(v1.root).includes("photos");
    expect(h.outcome() + (isHeld ? " held" : "")).toBe(expected);
  });
});

describe("a fetched version", () => {
  async function reviewed() {
    const h = await holder("kept");
    h.share("photos", [v2]);
    const succession = new Succession(h.bob, () => undefined);
    await succession.review(new Map(), signal);
    return { ...h, succession };
  }

  test.each([
    ["is the only current one", [v2], "photos", [v1.root]],
    ["has a rival", [v2, v3], "photos", []],
    ["has lost its name", [], "photos", []],
    ["was fetched for another name", [v2], "album", []],
  ])("has predecessors or none if it %s", async (_fact, current, name, expected) => {
    const { share, succession } = await reviewed();
    share("photos", current);
    const predecessors = succession.predecessorsOf(v2.root, new Set([name]));
    expect(predecessors.map(({ root }) => root)).toEqual(expected);
  });

  test.each<[string, boolean, (h: Holder) => unknown]>([
    ["takes the place of the earlier one", false, () => undefined],
    ["replaces nothing if it is damaged", true, ({ bob }) => damageBlock(bob, v2.blocks[1]!.cid)],
    [
      "replaces nothing if it may be evicted",
      true,
      ({ bob }) => bob.blocks.release(v2.cid, "kept"),
    ],
    ["does not replace what is current again", true, ({ share }) => share("photos", [v1])],
  ])("%s", async (_story, isKept, arrange) => {
    const h = await reviewed();
    await h.bob.hold(v2, "kept", "cached");
    arrange(h);
    await h.succession.replace({ name: "photos", root: v1.root }, v2.root, signal);
    expect(h.bob.held.has(v1.root)).toBe(isKept);
  });
});
