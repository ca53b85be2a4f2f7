/** When the copy of a removed namespace goes. removal.test.ts has what counts as unseen. */
import { expect, test, vi } from "vitest";
import type { PeerId } from "../../src/core/ports.ts";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import { scopeLimits } from "../../src/private-namespaces/limits.ts";
import type { Policies } from "../../src/private-namespaces/policies.ts";
import { removalWrites } from "../../src/private-namespaces/removal.ts";
import { Remover } from "../../src/private-namespaces/remover.ts";
import { register } from "../../harness/state.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { takeViolations } from "../support/violations.ts";
import {
  admin,
  Group,
  type Holder,
  id,
  policyOf,
  refillingReader,
  type Setting,
} from "./fixture.ts";

type Removal = { author?: PeerId; fields?: Setting["fields"]; atMs?: number };

const dayMs = 86_400_000;

/** `steps` lists what the remover has done, and `during` makes something happen inside a step. */
function removerOf(group: Group, holder: Holder, ageMs = 0, bytes = 1) {
  const self = holder.peer;
  const steps: string[] = [];
  const during: Record<string, (() => unknown) | undefined> = {};
  const step = async (name: string): Promise<void> => {
    await holder.clock.sleep(5);
    await during[name]?.();
    steps.push(name);
  };
  const held = new Map([[id, holder.held]]);
  const policies = {
    get: () => group.policy,
    removed: () => (group.policy.removal ? [group.policy] : []),
    registersOf: () => (group.policy.joined.has(self) ? [{ name: "joined" }] : []),
  };
  const remover = new Remover({
    clock: holder.clock,
    retention: { nowMs: () => holder.clock.wallMs(), startOf: (datedMs) => datedMs },
    log: silentLog,
    self,
    held,
    closed: new Map(),
    open: () => undefined,
    closeUnused: async () => undefined,
    policies: policies as unknown as Policies,
    flushed: () => step("flush"),
    fetchRoster: () => undefined,
    historyLimits: { ageMs, bytes },
    onRetained: () => void steps.push("retain"),
    purge: () => step("purge").then(() => held.clear()),
    unjoin: () => step("unjoin"),
  });
  /** By default, the manager has seen all that the holder has. */
  const announce = async ({ author = admin, fields, atMs }: Removal = {}) => {
    const [write] = removalWrites(group.policy, [author], holder.held.current, 0);
    group.set({ ...write!, author, ...(fields && { fields }), ...(atMs && { atMs }) });
    remover.update();
    await group.pass(100);
  };
  const confirm = (): Promise<void> => {
    remover.onRosterFetched();
    return group.pass(1_000);
  };
  const remove = (removal?: Removal): Promise<void> => announce(removal).then(confirm);
  return { remover, held, steps, during, announce, confirm, remove };
}

async function withValue(ageMs = 0) {
  const group = new Group();
  const holder = group.add(3);
  await holder.put("key");
  return { group, holder, ...removerOf(group, holder, ageMs) };
}

const allSteps = ["flush", "purge"];
const fail = (): never => expect.fail("the disk is full");

test("another member's removal waits for a peer's roster", async () => {
  const { steps, remover, announce, confirm } = await withValue();
  await announce();
  expect(steps).toEqual([]);
  expect(remover.obstacleOf(id)).toBe("no member has confirmed the removal yet");
  await confirm();
  expect(steps).toEqual(allSteps);
});

test("a manager follows its own removal at once", async () => {
  const { holder, steps, announce } = await withValue();
  await announce({ author: holder.peer });
  expect(steps).toEqual(allSteps);
});

test("a copy goes after the days of history, however far behind the manager's clock is", async () => {
  const { group, holder, remover, steps, remove } = await withValue(7 * dayMs);
  await remove({ atMs: holder.clock.wallMs() - 365 * dayMs });
  expect(remover.obstacleOf(id)).toBeUndefined();
  await group.pass(7 * dayMs - 10_000);
  expect(steps).not.toContain("purge");
  await group.pass(20_000);
  expect(steps.filter((each) => each !== "flush")).toEqual(["retain", "purge"]);
});

test("a history without room retains nothing", async () => {
  const { group, holder } = await withValue();
  const { steps, remove } = removerOf(group, holder, 7 * dayMs, 0);
  await remove();
  expect(steps).toEqual(allSteps);
});

test("a copy that differs from the manager's only by the manager's own writes goes", async () => {
  const { holder, steps, announce } = await withValue();
  const fields = { present: [holder.peer.slice(-12)] };
  await announce({ author: holder.peer, fields, atMs: holder.clock.wallMs() });
  expect(steps).toEqual(allSteps);
});

test("a restore or a purge skips no check, and marks no copy that is gone or in use", async () => {
  const { group, held, remover, steps, announce } = await withValue();
  remover.onRestored(id);
  await announce();
  remover.reconsider(id);
  await group.pass(1_000);
  held.clear();
  remover.onRestored(id);
  expect([steps, remover.retainedUntilMs(id)]).toEqual([[], undefined]);
});

test("a copy that its user purges during the search for unseen values is left alone", async () => {
  const { group, held, steps, announce, confirm } = await withValue(7 * dayMs);
  await announce();
  const members = group.policy.members();
  // The search begins with the list of members.
  vi.spyOn(group.policy, "members").mockImplementation(() => (held.clear(), members));
  await confirm();
  expect([steps, held.size]).toEqual([["flush"], 0]);
});

test("the days go on across a restart and a sleep, and need no peer", async () => {
  const { group, holder, remover, remove } = await withValue(7 * dayMs);
  await remove();
  const untilMs = remover.retainedUntilMs(id);
  remover.stop();
  const next = removerOf(group, holder, 7 * dayMs);
  next.remover.update();
  await group.pass(1_000);
  expect([next.remover.retainedUntilMs(id), next.remover.obstacleOf(id)]).toEqual([
    untilMs,
    undefined,
  ]);
  holder.skewMs = 7 * dayMs;
  await group.pass(3_600_000);
  expect(next.steps).toContain("purge");
});

test("a later removal does not inherit the days of one that has lapsed", async () => {
  const { group, holder, remover, steps, remove } = await withValue(7 * dayMs);
  await remove();
  group.policy = policyOf();
  remover.update();
  await group.pass(8 * dayMs);
  expect(remover.retainedUntilMs(id)).toBeUndefined();
  await remove({ atMs: holder.clock.wallMs() });
  expect(steps).not.toContain("purge");
  expect(remover.retainedUntilMs(id)).toBeGreaterThan(holder.clock.wallMs() + 6 * dayMs);
});

test.each([[[]], [[{ ...register("file", "v"), type: "path" }]]])(
  "a copy without keys goes at once: %#",
  async (entries) => {
    const group = new Group();
    const holder = group.add(3);
    for (const entry of entries)
      await group.finish(holder.held.serve().node.write(scopeNamespace, [entry]));
    const { steps, remove } = removerOf(group, holder, 7 * dayMs);
    await remove();
    expect(steps).toEqual(allSteps);
  },
);

test.each([0, dayMs])(
  "unseen writes stay until they are restored, and then for a history of %d ms",
  async (ageMs) => {
    const { group, remover, steps, remove } = await withValue(ageMs);
    await remove({ fields: {} });
    remover.update();
    await group.pass(2 * dayMs);
    expect(steps).toEqual(["flush"]);
    expect(remover.obstacleOf(id)).toBe("it has writes that the manager may not have seen");
    remover.onRestored(id);
    await group.pass(1_000);
    expect([remover.obstacleOf(id), steps.includes("purge")]).toEqual([undefined, ageMs === 0]);
    await group.pass(ageMs);
    expect(steps).toContain("purge");
  },
);

test.each(["succeeds", "fails"])(
  "a removal that lapses during a flush that %s leaves no trace",
  async (outcome) => {
    const { group, remover, steps, during, remove } = await withValue();
    during["flush"] = () => {
      group.policy = policyOf();
      if (outcome === "fails") fail();
    };
    await remove();
    expect(steps).toEqual(outcome === "fails" ? [] : ["flush"]);
    expect(remover.obstacleOf(id)).toBeUndefined();
  },
);

test("a node that stops during the flush deletes nothing", async () => {
  const { remover, steps, during, remove } = await withValue();
  during["flush"] = () => remover.stop();
  await remove();
  expect(steps).toEqual(["flush"]);
});

test("a copy stays while the removal cannot be flushed, and is tried again after a pause", async () => {
  const { group, remover, steps, during, remove } = await withValue();
  during["flush"] = fail;
  await remove();
  during["flush"] = undefined;
  remover.update();
  await group.pass(1_000);
  expect(steps).toEqual([]);
  expect(remover.obstacleOf(id)).toContain("the disk is full");
  await group.pass(scopeLimits.removal.retryMs);
  expect(steps).toEqual(allSteps);
});

test("a write that was let in before the removal ends first", async () => {
  const { group, holder, remover, steps, remove } = await withValue();
  const { disk } = holder.stores.disks[0]!;
  disk.isStalled = true;
  void holder.held.serve().node.write(scopeNamespace, [register("late", "v")]);
  await remove({ fields: {} });
  expect([new Set(steps), remover.obstacleOf(id)]).toEqual([new Set(["flush"]), undefined]);
  disk.isStalled = false;
  await group.pass(1_000);
  expect(remover.obstacleOf(id)).toContain("may not have seen");
});

test.each([true, false])(
  "a copy goes only once the store that was set aside is purged; restored: %s",
  async (isRestored) => {
    const group = new Group();
    const reader = await refillingReader(group, group.add(3));
    await group.pass(1_000);
    const { remover, steps, remove } = removerOf(group, reader);
    await remove();
    if (isRestored) remover.onRestored(id);
    await group.pass(1_000);
    expect([steps.includes("purge"), remover.retainedUntilMs(id)]).toEqual([false, undefined]);
    await reader.held.purgeSetAside(1);
    remover.reconsider(id);
    await group.pass(1_000);
    expect(steps).toContain("purge");
  },
);

test.each(["is refilling", "has refilled"])("the stores of a reader that %s stay", async (when) => {
  const group = new Group();
  const reader = await refillingReader(group, group.add(3));
  if (when === "has refilled") await group.pass(1_000);
  const { remover, steps, remove } = removerOf(group, reader);
  await remove();
  expect(reader.held.setAside).toHaveLength(when === "has refilled" ? 1 : 0);
  expect(steps).toEqual(["flush"]);
  expect(remover.obstacleOf(id)).toBe("it has writes that the writers refused");
});

test("a node that is no longer a member keeps its copy", async () => {
  const group = new Group();
  const { remover, steps, remove } = removerOf(group, group.add(9));
  await remove();
  expect(steps).toEqual(["flush"]);
  expect(remover.obstacleOf(id)).toBe("this node is no longer a member");
});

test("a member without a copy only unbinds the name", async () => {
  const { group, holder, held, steps, remove } = await withValue();
  group.set({ author: holder.peer, name: "joined", fields: { on: true } });
  held.clear();
  await remove();
  expect(steps).toEqual(["flush", "unjoin"]);
});

test("a policy that wrongly counts a plain member's removal deletes nothing", async () => {
  const { group, steps, during, remove } = await withValue();
  const forged = policyOf({ author: group.add(4).peer, name: "removed", fields: {} });
  during["flush"] = () =>
    (group.policy = Object.assign(forged, { removal: forged.lapsedRemovals[0] }));
  await remove();
  expect(takeViolations()).toEqual(["only a manager removes a namespace"]);
  expect(steps).not.toContain("purge");
});
