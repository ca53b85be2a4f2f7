/** Which copy an undo or a purge of a removed namespace takes, if keepers have sealed ones. The test writes what the keepers announce. */
import { expect, vi } from "vitest";
import type { SimNode } from "../../../../sim/machine/sim-node.ts";
import type { PrivateName } from "../../../../src/core/ids.ts";
import {
  purgeSeals,
  sealsToPurge,
} from "../../../../src/features/data/namespaces/removed-seals.ts";
import { undoRemoval } from "../../../../src/features/data/namespaces/undo.ts";
import type { FeatureContext } from "../../../../src/features/framework/feature.ts";
import { keeperPrefix, rulePrefix, sealedName } from "../../../../src/private-namespaces/policy.ts";
import { dayMs, type Machines, scenario, scopesOf } from "../../../private-namespaces/machines.ts";

const { signal } = new AbortController();
const folder = { name: "folder", fields: {} };

function contextOf({ process }: SimNode, sealedCopies?: object): FeatureContext {
  const features = new Map(Object.entries({ keepers: { sealedCopies }, logs: { api: {} } }));
  const daemon = { features: () => features };
  return {
    ...process!,
    members: process!.node.members,
    network: { name: "home" },
    daemon,
  } as object as FeatureContext;
}

/** Ann has removed @pay, which cat holds too and vps keeps. Bob is an admin who has never held it. */
async function removedPay(world: Machines, { isFolder = false } = {}) {
  const [ann, bob] = [await world.add(0), await world.add(2)];
  const [cat, vps] = [await world.add(3), await world.add(4)];
  const keeper = { name: keeperPrefix + vps.peer, fields: { on: true } };
  const id = await world.create(ann, "pay", keeper, ...(isFolder ? [folder] : []));
  await world.done(scopesOf(cat).join(scopesOf(cat).policies.get(id)!));
  const fields = { keepsMs: 7 * dayMs, removedAt: 0 };
  await world.write(vps, [{ scope: id, name: sealedName, fields }]);
  await world.remove(ann, id);
  const undo = (node: SimNode, name: Partial<PrivateName> = {}) =>
    world.done(undoRemoval(contextOf(node), { name: "pay", ...name }, {}, signal));
  const purgeCopy = async (node: SimNode) => {
    await world.done(scopesOf(node).purge(id));
    await world.wait();
  };
  return { ann, bob, cat, vps, id, undo, purgeCopy, byId: { name: "pay", idStart: id } };
}

scenario("a manager's undo takes the removal back, and says how to get the data", async (world) => {
  const { ann, bob, id, undo, purgeCopy } = await removedPay(world);
  const nextOn = async (node: SimNode) => {
    const { revived } = await undo(node);
    await world.wait();
    expect(scopesOf(ann).policies.get(id)!.removal).toBeUndefined();
    await world.remove(ann, id);
    return revived!.next;
  };
  await world.create(ann, "other");
  expect(await nextOn(ann)).toBeUndefined();
  expect(await nextOn(bob)).toMatch(/^keeper recover .?@pay.? --root-key$/);
  await purgeCopy(ann);
  expect(await nextOn(ann)).toMatch(/^namespace join .?@pay/);
  await world.write(bob, [{ scope: id, name: rulePrefix + ann.peer, fields: { access: "none" } }]);
  expect(await nextOn(ann)).toMatch(/^keeper recover/);
});

scenario("the undo of a folder asks for its directory", async (world) => {
  const { ann, undo } = await removedPay(world, { isFolder: true });
  expect((await undo(ann)).revived?.next).toBe("folder join pay DIRECTORY");
});

scenario("a member who is no manager restores its own copy, or is sent to one", async (world) => {
  const { cat, vps, undo } = await removedPay(world);
  await expect(undo(vps)).rejects.toMatchObject({ code: "REFUSED" });
  expect(await undo(cat)).toMatchObject({ isCreated: true, written: 1 });
});

scenario("an undo of a named copy, or of nothing, takes no removal back", async (world) => {
  const { ann, undo } = await removedPay(world);
  await expect(undo(ann, { setAside: 9 })).rejects.toThrow("there is no copy");
  await expect(undo(ann, { name: "other" })).rejects.toThrow("no namespace @other was removed");
});

scenario("a new namespace of that name keeps the removal in force", async (world) => {
  const { ann, bob, cat, id, undo, purgeCopy } = await removedPay(world);
  const refusal = (hint: RegExp) => ({ code: "CONFLICT", hint: expect.stringMatching(hint) });
  const keys = await world.create(cat, "pay");
  await expect(undo(ann)).rejects.toThrow("which this node has not joined");
  await expect(undo(bob)).rejects.toMatchObject(refusal(/afterwards, add its keys/));
  await world.remove(cat, keys);

  await purgeCopy(ann);
  const files = await world.create(cat, "pay", folder);
  const undoFirst = () => undo(ann, { idStart: id });
  await expect(undoFirst()).rejects.toMatchObject(refusal(/its files stay$/));

  // A namespace that nobody stores is in the way only where it is joined.
  await world.done(scopesOf(ann).join(scopesOf(ann).policies.get(files)!));
  await world.write(cat, [{ scope: files, name: `${rulePrefix}all`, fields: { access: "none" } }]);
  await world.done(scopesOf(cat).purge(files));
  await world.wait();
  expect(scopesOf(ann).policies.get(files)!.isStored).toBe(false);
  await expect(undoFirst()).rejects.toMatchObject({ code: "CONFLICT" });
  await world.done(scopesOf(ann).purge(files));
  expect(await undoFirst()).toHaveProperty("revived");
});

scenario("only a manager or the keeper purges a sealed copy, and only by its id", async (world) => {
  const { ann, cat, vps, byId } = await removedPay(world);
  const keepers = (node: SimNode, name: PrivateName) =>
    sealsToPurge(contextOf(node), name)?.keepers;
  expect([ann, vps, cat].map((node) => keepers(node, byId))).toEqual([
    [vps.peer],
    [vps.peer],
    undefined,
  ]);
  for (const name of [{ name: "pay" }, { ...byId, setAside: 1 }, { ...byId, name: "other" }])
    expect(keepers(ann, name)).toBeUndefined();
});

scenario("a purge needs --force, and leaves an undo nothing", async (world) => {
  const { ann, vps, id, byId, undo } = await removedPay(world);
  const sealedCopies = { purge: vi.fn(async () => undefined) };
  const purge = (node: SimNode, force: boolean) => {
    const context = contextOf(node, sealedCopies);
    return world.done(purgeSeals(context, byId, sealsToPurge(context, byId)!, { force, signal }));
  };
  await expect(purge(vps, false)).rejects.toMatchObject({ hint: "add --force to delete it" });
  await purge(vps, true);
  await purge(ann, true);
  expect(sealedCopies.purge.mock.calls).toEqual([[id]]);
  await expect(undo(ann)).rejects.toThrow("this node has no copy");
});
