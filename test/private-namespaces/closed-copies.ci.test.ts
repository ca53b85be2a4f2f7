/** Copies that a node has, but whose stores are not open: those of removed namespaces, and those that it cannot read or is deleting. */
import { expect, vi } from "vitest";
import type { SimNode } from "../../sim/machine/sim-node.ts";
import type { ScopeId } from "../../src/private-namespaces/genesis.ts";
import { scopeLimits } from "../../src/private-namespaces/limits.ts";
import { revivalWrites } from "../../src/private-namespaces/removal.ts";
import { dayMs, type Machines, scenario, scopesOf } from "./machines.ts";

const { retainedOpenMax } = scopeLimits;

/** Shows which stores of a node are open, and makes them slow or unreadable. It restarts the node. */
async function watchStores({ restart }: Machines, node: SimNode) {
  const watch = {
    open: [] as ScopeId[],
    /** Each store that was opened, with the number that were then open. */
    openings: [] as number[],
    listings: 0,
    unreadable: new Map<ScopeId, Error>(),
    closing: Promise.resolve(),
    removing: Promise.resolve(),
  };
  const of = node.scopeStores.of.bind(node.scopeStores);
  vi.spyOn(node.scopeStores, "of").mockImplementation((...place) => {
    const stores = of(...place);
    return {
      unreadable: () => watch.unreadable,
      list: (except) => {
        watch.listings++;
        return stores.list().filter(({ scope }) => !except?.has(scope));
      },
      open: (id, generation) => {
        const { store, origin } = stores.open(id, generation);
        watch.openings.push(watch.open.push(id));
        const close = async (): Promise<void> => {
          await Promise.all([watch.closing, store.close()]);
          watch.open.splice(watch.open.indexOf(id), 1);
        };
        return { store: { ...store, close }, origin };
      },
      remove: (...which) => watch.removing.then(() => stores.remove(...which)),
    };
  });
  await restart(node);
  return watch;
}

/** Ann has removed two namespaces more than stay open, so `first` and `second` are closed. */
async function withRemoved(world: Machines) {
  const ann = await world.add(0);
  const stores = await watchStores(world, ann);
  const ids: ScopeId[] = [];
  for (let at = 0; at < retainedOpenMax + 2; at++) {
    ids.push(await world.create(ann, `p${at}`));
    await world.remove(ann, ids[at]!);
  }
  const [first, second, ...rest] = ids as [ScopeId, ScopeId, ...ScopeId[]];
  return { ann, stores, ids, first, second, rest };
}

const onDisk = ({ scopeStores }: SimNode): ScopeId[] => scopeStores.disks.map(({ scope }) => scope);
const listed = (node: SimNode, id: ScopeId) =>
  scopesOf(node)
    .removedStores()
    .flatMap(({ policy, ...store }) => (policy.id === id ? store : []));

scenario("the copies that were used last stay open, also after a restart", async (world) => {
  const { ann, stores, ids, first, rest } = await withRemoved(world);
  expect(stores.open).toEqual(rest);
  const inUse = await world.create(ann, "kept");
  for (const id of [rest[0]!, first]) scopesOf(ann).get(id);
  await world.wait();
  const open = new Set([...rest.toSpliced(1, 1), first, inUse]);
  expect(new Set(stores.open)).toEqual(open);

  await world.restart(ann, () => (stores.openings = []));
  expect([new Set(stores.open), stores.openings.length]).toEqual([open, open.size]);
  for (const id of ids) {
    expect(listed(ann, id)).toEqual([{ generation: 1, values: 1 }]);
    expect(scopesOf(ann).hasCopy(id)).toBe(true);
  }
});

scenario("closed copies expire one at a time, and only after their days", async (world) => {
  const { ann, stores, ids, rest } = await withRemoved(world);
  for (const id of rest) await world.done(scopesOf(ann).purge(id));
  const bob = await world.add(2);
  const age = (days: number) =>
    world.restart(ann, () => {
      for (const node of [ann, bob]) node.skewMs += days * dayMs;
      stores.openings = [];
    });
  await age(6.9);
  expect([onDisk(ann), stores.openings]).toEqual([ids.slice(0, 2), []]);
  await age(0.2);
  expect([onDisk(ann), stores.openings]).toEqual([[], [1, 1]]);
  expect(scopesOf(ann).removedStores()).toEqual([]);
});

scenario(
  "a copy that is due by a lone clock goes once a neighbour confirms the time",
  async (world) => {
    const [ann, bob] = [await world.add(0), await world.add(2)];
    const id = await world.create(ann, "pay");
    await world.remove(ann, id);
    await world.done(bob.stop());
    await world.restart(ann, () => {
      for (const node of [ann, bob]) node.skewMs += 8 * dayMs;
    });
    await world.wait(60_000);
    expect(onDisk(ann)).toEqual([id]);
    bob.start();
    await world.wait(30_000);
    expect(onDisk(ann)).toEqual([]);
  },
);

scenario("a purged copy that was closed is no longer listed", async (world) => {
  const { ann, first } = await withRemoved(world);
  await world.done(scopesOf(ann).purge(first));
  expect([scopesOf(ann).hasCopy(first), scopesOf(ann).get(first)]).toEqual([false, undefined]);
  expect(onDisk(ann)).not.toContain(first);
});

scenario("a closed copy is used again once its removal is taken back", async (world) => {
  const { ann, first, rest } = await withRemoved(world);
  const scopes = scopesOf(ann);
  for (const id of rest) await world.done(scopes.purge(id));
  await world.write(ann, revivalWrites(scopes.policies.get(first)!));
  expect(scopes.held().map(({ id }) => id)).toEqual([first]);
});

scenario("a closed copy gets new days for a second removal", async (world) => {
  const { ann, first } = await withRemoved(world);
  const bob = await world.add(2);
  await world.restart(ann, async () => {
    for (const node of [ann, bob]) node.skewMs += 6 * dayMs;
    await world.write(bob, revivalWrites(scopesOf(bob).policies.get(first)!));
    await world.remove(bob, first);
  });
  await world.wait(20_000);
  // The second manager had no copy, so the values wait for their user.
  expect(scopesOf(ann).remover.obstacleOf(first)).toMatch(/may not have seen/);
  expect(scopesOf(ann).isRetained(first)).toBe(false);
});

scenario("a copy that is being closed is neither opened nor deleted meanwhile", async (world) => {
  const { ann, stores, first, rest } = await withRemoved(world);
  const [scopes, closing, slow] = [scopesOf(ann), rest[0]!, Promise.withResolvers<void>()];
  stores.closing = slow.promise;
  scopes.get(first);
  await world.wait();
  expect(scopes.get(closing)).toBeUndefined();
  expect([closing, first].map((id) => scopes.readError(id)?.hint)).toEqual([
    "try again",
    undefined,
  ]);
  const purged = scopes.purge(closing);
  await world.wait();
  expect(onDisk(ann)).toContain(closing);
  slow.resolve();
  await world.done(purged);
  expect(onDisk(ann)).not.toContain(closing);
});

scenario("a late request opens no store of a node that has stopped", async (world) => {
  const { ann, stores, first } = await withRemoved(world);
  const scopes = scopesOf(ann);
  await world.done(ann.stop());
  expect([scopes.get(first), stores.open]).toEqual([undefined, []]);
});

scenario("a copy whose stores have changed since it was closed is opened", async (world) => {
  const { ann, stores, first, second } = await withRemoved(world);
  // An earlier release ignores the row, and can refill a copy or purge what it has set aside.
  const { clock } = ann.process!;
  await world.restart(ann, () => {
    ann.scopeStores.of(clock).open(first, 2);
    ann.scopeStores.disks = ann.scopeStores.disks.map((disk) =>
      disk.scope === second ? { ...disk, generation: 2 } : disk,
    );
  });
  expect([stores.open.includes(first), scopesOf(ann).isRetained(first)]).toEqual([true, false]);
  scopesOf(ann).get(second);
  expect(listed(ann, second)).toEqual([{ generation: 2, values: 1 }]);
});

scenario("joining again keeps the copy", async (world) => {
  const [ann, bob] = [await world.add(0), await world.add(2)];
  const id = await world.create(ann, "pay");
  const scopes = scopesOf(bob);
  const policy = scopes.policies.get(id)!;
  expect(scopes.hasJoined(policy)).toBe(false);
  await world.done(scopes.join(policy));
  const held = scopes.get(id);
  await world.done(scopes.join(policy));
  expect([scopes.hasJoined(policy), scopes.get(id) === held]).toEqual([true, true]);
});

scenario(
  "a chosen holder takes no copy over one that it cannot read or is deleting",
  async (world) => {
    const [ann, bob] = [await world.add(0), await world.add(2)];
    const stores = await watchStores(world, bob);
    const id = await world.create(ann, "pay", { name: "copies", fields: { count: 2 } });
    await world.wait(20_000);
    expect(stores.open).toEqual([id]);

    await world.restart(bob, () => stores.unreadable.set(id, new Error("no permission")));
    await world.wait(20_000);
    expect([stores.open, scopesOf(bob).hasCopy(id)]).toEqual([[], true]);
    stores.unreadable.clear();
    await world.wait(60_000);
    expect(stores.open).toEqual([id]);

    const { listings } = stores;
    const slow = Promise.withResolvers<void>();
    stores.removing = slow.promise;
    const purged = scopesOf(bob).purge(id);
    await world.create(ann, "other");
    await world.wait(60_000);
    expect(stores.open).toEqual([]);
    slow.resolve();
    await world.done(purged);
    await world.wait(20_000);
    expect([stores.open, stores.listings]).toEqual([[id], listings]);
  },
);
