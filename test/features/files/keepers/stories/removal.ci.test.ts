/** How long a keeper has the copy of a removed namespace. */
import { expect, vi } from "vitest";
import { sealedName } from "../../../../../src/private-namespaces/policy.ts";
import type { PolicyWrite } from "../../../../../src/private-namespaces/policies.ts";
import { removalWrites, revivalWrites } from "../../../../../src/private-namespaces/removal.ts";
import { markRetained, retainedSinceMs } from "../../../../../src/private-namespaces/retention.ts";
import { type Story, story, text } from "./story.ts";

const dayMs = 86_400_000;

async function write({ ann, done, wait }: Story, writes: PolicyWrite[]): Promise<void> {
  await done(ann.node.process!.node.scopes.policies.write(writes));
  await wait(15_000);
}

async function remove(world: Story): Promise<void> {
  const { ann, corrupt, save } = world;
  await save(ann, { a: text("a") });
  corrupt();
  await write(world, removalWrites(ann.policy!, [ann.peer], ann.held!.current, 0));
}

/** Resolves with whether the keeper still has its copy after a restart on that later day. */
async function staysAfter({ age, restart, vps }: Story, days: number): Promise<boolean> {
  await age(days * dayMs);
  await restart(vps, 20_000);
  return vps.disk.bytes > 0;
}

const retaining = ({ ann }: Story): string[] =>
  ann.policy!.retainedSeals().map(({ keeper }) => keeper);

story("it stays for the days of history, and is served to nobody", async (world) => {
  const { ann, ask, vps } = world;
  await remove(world);
  expect(await ask(ann, { kind: "commits", from: 1 })).toEqual({ status: "denied" });
  expect([await staysAfter(world, 6.9), retaining(world)]).toEqual([true, [vps.peer]]);
  expect([await staysAfter(world, 0.2), retaining(world)]).toEqual([false, []]);
});

story("it goes within an hour of its time, although nothing happens", async (world) => {
  await remove(world);
  await world.age(7 * dayMs - 1_800_000);
  await world.wait(3_700_000);
  expect(world.vps.disk.bytes).toBe(0);
});

story("it outlasts a keeper's clock that is a year ahead", async (world) => {
  const { restart, vps } = world;
  await remove(world);
  vps.node.skewMs += 365 * dayMs;
  await restart(vps, 60_000);
  expect(vps.disk.bytes).toBeGreaterThan(0);
});

story("a keeper that was away hears of an undo before it deletes the copy", async (world) => {
  const { ann, stop, vps, wait } = world;
  await remove(world);
  stop(vps);
  await write(world, revivalWrites(ann.policy!));
  await world.age(8 * dayMs);
  vps.node.start();
  await wait(30_000);
  expect(world.sealedFiles()).toEqual({ a: text("a") });
  expect(ann.policy!.accessOf(world.cat.peer)).toBe("read");
});

story("an undo counts although it arrives after the roster", async (world) => {
  const { ann, vps } = world;
  await remove(world);
  const policies = Promise.withResolvers<void>();
  vi.spyOn(vps.node.process!.node.scopes.remover, "checkRoster")
    .mockResolvedValueOnce()
    .mockReturnValueOnce(policies.promise);
  await world.age(8 * dayMs);
  vps.keepers!.update();
  await world.wait();
  await write(world, revivalWrites(ann.policy!));
  policies.resolve();
  await world.wait();
  expect(world.sealedFiles()).toEqual({ a: text("a") });
});

story("a keeper announces only its copies, and no removal before there is one", async (world) => {
  const { done, vps, wait } = world;
  const { policies } = vps.node.process!.node.scopes;
  await done(policies.write([{ scope: "a".repeat(64), name: "joined", fields: { on: false } }]));
  await wait();
  const own = policies.registersOf(vps.peer).filter(({ name }) => name === sealedName);
  expect(own.map(({ fields }) => fields)).toEqual([{ keepsMs: 7 * dayMs, removedAt: 0 }]);
});

story("a second removal gets its own days", async (world) => {
  const { ann, stop, vps } = world;
  await remove(world);
  await world.age(6 * dayMs);
  stop(vps);
  await write(world, revivalWrites(ann.policy!));
  await write(world, removalWrites(ann.policy!, [ann.peer], undefined, 0));
  expect(await staysAfter(world, 2)).toBe(true);
  expect(await staysAfter(world, 7.1)).toBe(false);
});

story("a holder that uses its copy again forgets when its days began", async (world) => {
  const { ann } = world;
  const removal = { author: ann.peer, scope: "", name: "", position: 1n, fields: {} };
  markRetained(ann.held!.current, removal, 1);
  await world.done(ann.held!.update());
  expect(retainedSinceMs(ann.held!.current, removal)).toBeUndefined();
});

story("a keeper without history says so, and deletes the copy at once", async (world) => {
  const { remover } = world.vps.node.process!.node.scopes;
  vi.spyOn(remover, "retentionMs", "get").mockReturnValue(0);
  world.vps.keepers!.update();
  const before = world.paths("commit");
  await world.wait(15_000);
  expect([retaining(world), world.paths("commit")]).toEqual([[], before]);
  await remove(world);
  expect(world.vps.disk.bytes).toBe(0);
});
