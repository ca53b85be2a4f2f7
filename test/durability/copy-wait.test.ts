import { expect, test, vi } from "vitest";
import { Obstacle } from "../../src/durability/data-set.ts";
import { stateData } from "../../src/durability/state-data.ts";
import { keyRefOf } from "../../src/state/storage/tables.ts";
import { openState, register } from "../../harness/state.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { takeViolations } from "../support/violations.ts";
import { Group, type Member } from "./group.ts";

function groupOf(size: number) {
  const group = new Group(size);
  const [ann, bob, cat] = group.members as [Member, Member, Member];
  const wait = async ({
    names = ["a"],
    copies = 1,
    signal = new AbortController().signal,
  } = {}) => {
    const beganMs = group.time.nowMs;
    const keys = names.map((name) => keyRefOf("default", register(name, "")));
    const request = { data: ann.data, keys, copies, timeoutMs: 15_000, signal };
    const result = await ann.durability.awaitCopies(request);
    return { ...result, tookMs: group.time.nowMs - beganMs };
  };
  ann.put("a");
  return { group, ann, bob, cat, wait };
}

test("concurrent writes share one question to one member", async () => {
  const { group, ann, bob, cat, wait } = groupOf(3);
  ann.sendTo(bob, cat);
  const results = await group.finish(Promise.all(Array.from({ length: 50 }, () => wait())));
  expect(results.filter(({ outcome }) => outcome !== "copied")).toEqual([]);
  expect(group.calls).toBe(1);
});

test("a member with only an earlier value does not count", async () => {
  const { group, ann, bob, cat, wait } = groupOf(3);
  ann.sendTo(bob);
  ann.put("a");
  ann.sendTo(cat);
  expect(await group.finish(wait({ copies: 2 }))).toMatchObject({
    outcome: "timeout",
    confirmed: 1,
    unconfirmed: [{ peer: bob.peer }],
  });
});

test("a write that is replaced meanwhile waits until its successor has arrived", async () => {
  const { group, ann, bob, wait } = groupOf(3);
  group.time.after(1, () => ann.put("a"));
  group.time.after(1_000, () => ann.sendTo(bob));
  const { outcome, tookMs } = await group.finish(wait());
  expect(outcome).toBe("copied");
  expect(tookMs).toBeGreaterThan(1_000);
});

test("a batch that fills several questions needs its last key too", async () => {
  const { group, ann, bob, wait } = groupOf(2);
  const names = Array.from({ length: 100 }, (_, at) => `${at}`.padEnd(1_000, "k"));
  ann.put(...names);
  ann.sendTo(bob);
  ann.put("last");
  names.push("last");
  expect(await group.finish(wait({ names }))).toMatchObject({ outcome: "timeout" });
  ann.sendTo(bob);
  expect(await group.finish(wait({ names }))).toMatchObject({ outcome: "copied" });
});

test.each(["cut", "offline"] as const)(
  "a member that is %s delays one write at most",
  async (link) => {
    const { group, ann, bob, cat, wait } = groupOf(3);
    ann.sendTo(bob, cat);
    bob.link = link;
    expect((await group.finish(wait())).tookMs).toBeLessThan(500);
    expect((await group.finish(wait())).tookMs).toBeLessThan(50);
  },
);

test("the one member that answers is found behind ten silent ones", async () => {
  const { group, ann, wait } = groupOf(12);
  ann.sendTo(...group.members.slice(-1));
  for (const member of group.members.slice(1, -1)) member.link = "cut";
  expect(await group.finish(wait())).toMatchObject({ outcome: "copied" });
});

test("it gives up early if more must confirm than there are other holders", async () => {
  const { group, ann, bob, cat, wait } = groupOf(3);
  ann.data.hasFixedHolders = true;
  ann.sendTo(bob, cat);
  const result = await group.finish(wait({ copies: 3 }));
  expect(result).toMatchObject({ outcome: "blocked", confirmed: 2 });
});

test("a confirmation is void once the member's copy is replaced", async () => {
  const { group, ann, bob, cat, wait } = groupOf(3);
  ann.sendTo(bob);
  group.time.after(1_000, () => {
    bob.copy = "another";
    bob.data.answer = () => Promise.reject(new Obstacle("filling"));
    ann.sendTo(cat);
  });
  expect(await group.finish(wait({ copies: 2 }))).toMatchObject({
    outcome: "timeout",
    unconfirmed: [{ peer: bob.peer, reason: "filling" }],
  });
});

test("a member that fails after confirming a part is asked about all of it again", async () => {
  const { group, ann, bob, wait } = groupOf(2);
  ann.sendTo(bob);
  ann.put("b");
  const { clock } = bob;
  const state = openState(memoryStore());
  state.ingest(ann.state.batchRecordsAfter(0, Infinity).at(-1)!.bundle, ann.peer, clock.wallMs());
  const anotherDisk = stateData("state", {
    clock,
    state,
    store: memoryStore(),
    isReady: () => true,
  });
  group.time.after(1_000, () => (bob.link = "cut"));
  group.time.after(
    3_000,
    () => (Object.assign(bob, { link: "up" }).data.answer = anotherDisk.answer),
  );
  expect(await group.finish(wait({ names: ["a", "b"] }))).toMatchObject({ outcome: "timeout" });
});

test("a write fails if a bug counts a member that has not confirmed it", async () => {
  const { group, ann, wait } = groupOf(2);
  const holders = ann.data.holders();
  vi.spyOn(holders, "keys").mockImplementation(() => new Map().keys());
  ann.data.holders = () => holders;
  await expect(group.finish(wait())).rejects.toThrow("invariant");
  expect(takeViolations()).toEqual(["each copy that counts has confirmed the write"]);
});

test("nobody is asked about a write whose timestamp may still move", async () => {
  const { group, ann, bob, wait } = groupOf(2);
  const { clock, state } = ann;
  const isReady = () => group.time.nowMs > 1_000;
  Object.assign(
    ann.data,
    stateData("state", { clock, state, store: { flushed: async () => {} }, isReady }),
  );
  ann.sendTo(bob);
  const { outcome, tookMs } = await group.finish(wait());
  expect(outcome).toBe("copied");
  expect(tookMs).toBeGreaterThan(1_000);
});

test("the questions end when the caller leaves", async () => {
  const { group, wait } = groupOf(2);
  const left = new AbortController();
  group.time.after(10, () => left.abort(new Error("left")));
  await expect(group.finish(wait({ signal: left.signal }))).rejects.toThrow("left");
  const { calls } = group;
  await group.run(300);
  expect(group.calls).toBe(calls);
});
