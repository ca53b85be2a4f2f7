/** When the copy of a removed namespace goes. removal.test.ts has what is saved before. */
import { expect, test } from "vitest";
import type { PeerId } from "../../src/core/ports.ts";
import { counterAdd } from "../../src/crdt/counter.ts";
import { scopeNamespace } from "../../src/scopes/genesis.ts";
import { scopeLimits } from "../../src/scopes/limits.ts";
import type { Policies } from "../../src/scopes/policies.ts";
import { Remover } from "../../src/scopes/remover.ts";
import { register } from "../state/fixture.ts";
import { silentLog } from "../support/silent-log.ts";
import { takeViolations } from "../support/violations.ts";
import { admin, Group, type Holder, id, policyOf, refillingReader } from "./fixture.ts";

/** `steps` lists what the remover has done, and `during` makes something happen inside a step. */
function removerOf(group: Group, holder: Holder, self = holder.peer) {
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
    log: silentLog,
    self,
    held,
    policies: policies as unknown as Policies,
    flushed: () => step("flush"),
    fetchRoster: () => undefined,
    saveDropped: (values) => step(`save ${values.map(({ entry }) => entry.key).join()}`),
    purge: () => step("purge").then(() => held.clear()),
    unjoin: () => step("unjoin"),
  });
  const announce = async (author: PeerId = admin): Promise<void> => {
    group.set({ author, name: "removed", fields: {} });
    remover.update();
    await group.pass(100);
  };
  const confirm = (): Promise<void> => {
    remover.onRosterFetched();
    return group.pass(1_000);
  };
  const remove = (): Promise<void> => announce().then(confirm);
  return { remover, held, steps, during, announce, confirm, remove };
}

async function withValue() {
  const group = new Group();
  const holder = group.add(3);
  await holder.put("key");
  return { group, holder, ...removerOf(group, holder) };
}

const allSteps = ["flush", "save key", "purge"];
const fail = (): never => expect.fail("the disk is full");

test("another member's removal waits for a peer's roster, and the values are saved first", async () => {
  const { steps, remover, announce, confirm } = await withValue();
  await announce();
  expect(steps).toEqual([]);
  expect(remover.obstacleOf(id)).toBe("no member has confirmed the removal yet");
  await confirm();
  expect(steps).toEqual(allSteps);
});

test("a manager follows its own removal at once", async () => {
  const { holder, steps, announce } = await withValue();
  await announce(holder.peer);
  expect(steps).toEqual(allSteps);
});

test("a holder that has nothing to save leaves no file", async () => {
  const group = new Group();
  const holder = group.add(3);
  await holder.put("key");
  const { remover, steps } = removerOf(group, holder);
  const fields = { present: [holder.peer.slice(-12)] };
  group.set({ author: holder.peer, name: "removed", fields, atMs: holder.clock.wallMs() });
  remover.update();
  await group.pass(100);
  expect(steps).toEqual(["flush", "purge"]);
});

test.each(["succeeds", "fails"])(
  "a removal that lapses during a save that %s leaves no trace",
  async (outcome) => {
    const { group, remover, steps, during, remove } = await withValue();
    during["save key"] = () => {
      group.policy = policyOf();
      if (outcome === "fails") fail();
    };
    await remove();
    expect(steps).toEqual(outcome === "fails" ? ["flush"] : ["flush", "save key"]);
    expect(remover.obstacleOf(id)).toBeUndefined();
  },
);

test("a node that stops while the values are saved deletes nothing", async () => {
  const { remover, steps, during, remove } = await withValue();
  during["save key"] = () => remover.stop();
  await remove();
  expect(steps).toEqual(["flush", "save key"]);
});

test("a copy stays while its values cannot be saved, and is tried again after a pause", async () => {
  const { group, remover, steps, during, remove } = await withValue();
  during["save key"] = fail;
  await remove();
  during["save key"] = undefined;
  remover.update();
  await group.pass(1_000);
  expect(steps).toEqual(["flush"]);
  expect(remover.obstacleOf(id)).toContain("the disk is full");
  await group.pass(scopeLimits.removal.retryMs);
  expect(steps).toEqual(["flush", ...allSteps]);
});

test("a write that was let in before the removal ends first", async () => {
  const { group, holder, steps, remove } = await withValue();
  const { disk } = holder.stores.disks[0]!;
  disk.isStalled = true;
  void holder.held.serve().node.write(scopeNamespace, [register("late", "v")]);
  await remove();
  expect(new Set(steps)).toEqual(new Set(["flush"]));
  disk.isStalled = false;
  await group.pass(1_000);
  expect(steps.slice(-2)).toEqual(["save key,late", "purge"]);
});

test("a copy stays if one of its unseen values does not fit in a file", async () => {
  const { group, holder, remover, steps, remove } = await withValue();
  await group.finish(holder.held.serve().node.write(scopeNamespace, [counterAdd("visits", 1n)]));
  await remove();
  remover.update();
  await group.pass(1_000);
  expect(steps).toEqual(["flush"]);
  expect(remover.obstacleOf(id)).toBe("it has writes that the manager may not have seen");
});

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
  during["save key"] = () =>
    (group.policy = Object.assign(forged, { removal: forged.lapsedRemovals[0] }));
  await remove();
  expect(takeViolations()).toEqual(["only a manager removes a namespace"]);
  expect(steps).not.toContain("purge");
});
