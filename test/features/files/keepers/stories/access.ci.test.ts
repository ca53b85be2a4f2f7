/** Who can be a keeper, and to whom commits are sealed. */
import { expect, onTestFinished } from "vitest";
import type { Member } from "../../../../../sim/keepers/member.ts";
import { keeperLimits } from "../../../../../src/features/files/keepers/limits.ts";
import { addKeeper } from "../../../../../src/features/files/keepers/manage.ts";
import { removeMember } from "../../../../../src/features/network/members/ranks.ts";
import { keeperPrefix } from "../../../../../src/private-namespaces/policy.ts";
import { type Story, story } from "./story.ts";

function add({ ann, done }: Story, { peer }: Member, policy = ann.policy!): Promise<void> {
  const context = { ...ann.node.process!, keepers: ann.keepers! };
  return done(addKeeper(context, policy, peer, { signal: new AbortController().signal }));
}

function limitReaders(readersMax: number): void {
  const before = { ...keeperLimits };
  Object.assign(keeperLimits, { readersMax });
  onTestFinished(() => void Object.assign(keeperLimits, before));
}

story("no manager or holder becomes a keeper, and none keeps shards", async (world) => {
  const { admit, ann, bob, done, manage, vps } = world;
  await expect(add(world, ann)).rejects.toThrow("could give itself access");
  await expect(add(world, bob)).rejects.toThrow("has a readable copy");
  await manage(keeperPrefix + bob.peer, { on: true });
  await manage(`whatever${(await admit()).peer}`, { on: true });
  expect(ann.policy!.keepers()).toEqual([vps.peer]);
  const { scopes } = ann.node.process!.node;
  const { id } = await done(scopes.create("shards", [{ name: "copies", fields: { count: 2 } }]));
  await expect(add(world, vps, scopes.policies.get(id))).rejects.toThrow("is sharded");
});

story("a new keeper loses its access, and does not count among the readers", async (world) => {
  const { admit, allow, ann, cat } = world;
  const dan = await admit();
  await allow(dan, "read");
  limitReaders(2);
  await expect(add(world, dan)).rejects.toThrow("more than 2 members have access");
  await allow(cat, "none");
  await add(world, dan);
  expect([ann.policy!.accessOf(dan.peer), ann.policy!.keepers().length]).toEqual(["none", 2]);
});

story("nothing is sealed while too many members have access", async ({ ann, put, round }) => {
  limitReaders(2);
  await put(ann, { a: "a" });
  expect(await round(ann)).toMatchObject({ failure: { code: "tooManyReaders" } });
});

story("a commit is not sent if a reader was denied while it was being sealed", async (world) => {
  const { allow, ann, cat, corrupt, keys, put, vps, wait } = world;
  const [original, { promise, resolve }] = [{ ...ann.envelopes }, Promise.withResolvers<void>()];
  const sent: Uint8Array[] = [];
  corrupt((request, honest) => {
    if (request.kind === "append") sent.push(request.bytes);
    return honest();
  });
  ann.envelopes.seal = async (...given) => {
    const sealed = await original.seal(...given);
    return promise.then(() => sealed);
  };
  await put(ann, { a: "a" });
  await allow(cat, "none");
  resolve();
  await wait();
  // The simulator's envelopes list their recipients openly.
  const key = Buffer.from(cat.node.identity.publicKey);
  expect([keys(vps), sent.some((bytes) => Buffer.from(bytes).includes(key))]).toEqual([
    ["a"],
    false,
  ]);
});

story("a removed member is no keeper", async ({ ann, done, vps }) => {
  const { identity, process } = ann.node;
  await done(
    removeMember({ ...process!, identity, members: process!.node.members }, { member: vps.peer }),
  );
  expect(ann.policy!.keepers()).toEqual([]);
});
