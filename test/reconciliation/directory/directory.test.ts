/** The directory's replica and the handover, between stores in memory. `npm run sim -- --untrusted` tries whole lives. */
import { describe, expect, test } from "vitest";
import type { MemberCalls } from "../../../src/core/ports.ts";
import { copyDirectory } from "../../../src/reconciliation/directory/copy.ts";
import { Handover } from "../../../src/reconciliation/directory/handover.ts";
import { isDirectoryKey } from "../../../src/reconciliation/directory/keys.ts";
import { leftoversOf } from "../../../src/reconciliation/directory/leftovers.ts";
import { DirectoryReplica } from "../../../src/reconciliation/directory/replica.ts";
import { LocalReplica } from "../../../src/reconciliation/local-replica.ts";
import { endBound, startBound } from "../../../src/state/storage/tables.ts";
import { dump, openState, register, stampOf, testWriter, wallMs } from "../../../harness/state.ts";
import { memoryStore } from "../../../harness/memory-store.ts";

const { signal } = new AbortController();
const ann = testWriter("ann").identity.peer;
const own = `members/${ann}`;

function member(name: string) {
  const store = memoryStore();
  const state = openState(store, { writer: testWriter(name) });
  const replica = new LocalReplica(state, (error) => expect.unreachable(error.message));
  const put = (namespace: string, ...entries: ReturnType<typeof register>[]) =>
    state.author.write([{ namespace, entries }], wallMs);
  const bundles = () => state.batchRecordsAfter(0, Infinity).map(({ bundle }) => bundle);
  const keys = () => state.changesAfter(0n, 10_000).map(({ keyRef }) => keyRef.key);
  return { store, state, replica, put, bundles, keys };
}

test.each([
  ["", true],
  ["/requests/x", true],
  ["/scopes/x/genesis", true],
  ["/closed/00", true],
  ["/files", true],
  ["/files/x", false],
  ["/services/web", false],
  ["/lending", false],
  ["/new", false],
  ["/new/scopes/x", false],
])("a member's key %j is in the directory: %s", (rest, isIn) => {
  expect([isDirectoryKey("sys", own + rest), isDirectoryKey("default", own + rest)]).toEqual([
    isIn,
    false,
  ]);
});

test("all of the roster is in the directory", () => {
  expect(isDirectoryKey("roster", "any")).toBe(true);
});

describe("the directory's replica", () => {
  function mixed(horizon = () => 0n) {
    const laptop = member("ann");
    laptop.put("sys", register(own, "name"), register(`${own}/new`, "secret"));
    laptop.put("default", register("key", "secret"));
    return { ...laptop, directory: new DirectoryReplica(laptop.replica, laptop.store, horizon) };
  }

  test("sends no other entry, even of the same batch or on request", () => {
    const { directory, replica } = mixed();
    const server = member("server");
    expect(directory.shards()).toEqual(["sys"]);
    for (const shard of replica.shards()) {
      const all = replica.items(shard, startBound, endBound, Infinity);
      expect(all.filter((item) => directory.has(shard, item))).toHaveLength(
        Number(shard === "sys"),
      );
      for (const { bundles } of [
        directory.bundles(shard, all, Infinity),
        directory.stream(shard, startBound, endBound, Infinity),
      ])
        server.state.ingestAll(bundles, ann, wallMs);
    }
    expect(server.keys()).toEqual([own]);
  });

  test("takes no other entry", () => {
    const server = member("server");
    new DirectoryReplica(server.replica, server.store, () => 0n).ingestAll(
      mixed().bundles(),
      ann,
      wallMs,
    );
    expect(server.keys()).toEqual([own]);
  });

  test("follows changes, and hides a deletion once the horizon has passed it", () => {
    let horizon = 0n;
    const { directory, put, state } = mixed(() => horizon);
    const count = () => directory.summary("sys", startBound, endBound).count;
    expect(count()).toBe(1);
    put("sys", register(`${own}/requests/x`));
    horizon = state.clock.last;
    expect(count()).toBe(2);
    horizon++;
    expect(count()).toBe(1);
    horizon = stampOf(2 * wallMs);
    expect(count()).toBe(1);
  });
});

describe("a handover", () => {
  function parties({ mayTake = true, nowMs = wallMs } = {}) {
    const [lost, server, heir] = [member("ann"), member("server"), member("heir")];
    const value = "v".repeat(20_000);
    for (const namespace of ["default", "other"])
      for (let at = 0; at < 8; at++) lost.put(namespace, register(`${namespace} ${at}`, value));
    lost.put("sys", register(own, "name"));
    server.state.ingestAll(lost.bundles(), ann, wallMs);
    const link = { callsLeft: Infinity, calls: 0, taken: 0 };
    const sideOf = ({ replica, store }: typeof heir) =>
      new Handover({
        store,
        replica,
        mayTake: () => mayTake,
        onTaken: () => link.taken++,
        ingest: (bundles, from) => replica.ingestAll(bundles, from, nowMs),
      });
    const [giver, taker] = [sideOf(server), sideOf(heir)];
    const calls: MemberCalls = {
      serve: () => () => undefined,
      call: async (_peer, request) => {
        if (link.calls++ >= link.callsLeft) throw new Error("the link is down");
        return giver.answer(request);
      },
    };
    const ask = () => taker.ask(calls, "server", signal);
    const take = async (offer?: Awaited<ReturnType<typeof ask>>) =>
      taker.take(calls, "server", offer ?? (await ask()), signal);
    const stage = () => leftoversOf(server.store).stage;
    return { ask, calls, giver, heir, link, lost, server, stage, take };
  }

  test("releases the leftovers only once all have arrived, and goes on after an interruption", async () => {
    const whole = parties();
    await whole.take();
    const { ask, heir, link, stage, take } = parties();
    link.callsLeft = 4;
    await expect(take()).rejects.toThrow("the link is down");
    expect([stage(), link.taken]).toEqual(["held", 0]);
    link.callsLeft = Infinity;
    await take();
    expect([stage(), heir.keys().length, link.taken]).toEqual(["released", 16, 1]);
    expect(link.calls).toBe(whole.link.calls + 2);
    expect((await ask()).entries).toBe(0);
  });

  test.each([
    [{ mayTake: false }, "first sync"],
    [{ nowMs: wallMs - 86_400_000 }, "future"],
  ])("releases nothing to a member with %j", async (options, reason) => {
    const { stage, take } = parties(options);
    await expect(take()).rejects.toThrow(reason);
    expect(stage()).toBe("held");
  });

  test("begins again if the leftovers have changed since its interruption", async () => {
    const { ask, heir, link, lost, server, take } = parties();
    expect((await ask()).entries).toBe(16);
    link.callsLeft = 5;
    await expect(take()).rejects.toThrow("the link is down");
    for (const namespace of ["default", "other"]) lost.put(namespace, register("later", "1"));
    server.state.ingestAll(lost.bundles(), ann, wallMs);
    link.callsLeft = Infinity;
    await take();
    expect(heir.keys()).toHaveLength(18);
  });

  test("refuses unknown requests, and pages that would never end it", async () => {
    const { ask, calls, giver, take } = parties();
    const offer = await ask();
    const cursor = (shard: number) => [0, 0, 0, shard, ...new Uint8Array(9)];
    for (const request of [
      [3, ...offer.digest, ...cursor(0)],
      [1, ...offer.digest, ...cursor(2)],
    ])
      await expect(giver.answer(Uint8Array.from(request))).rejects.toThrow("an unknown request");
    calls.call = async () => Uint8Array.of(0, ...cursor(0));
    await expect(take(offer)).rejects.toThrow("an empty page");
  });

  test("does not cover what a downgrade has added since", async () => {
    const { ask, lost, server, stage, take } = parties();
    const offer = await ask();
    await take(offer);
    lost.put("default", register("later", "1"));
    server.state.ingestAll(lost.bundles(), ann, wallMs);
    await expect(take(offer)).rejects.toMatchObject({ code: "CONFLICT" });
    expect(stage()).toBe("held");
  });

  test("is followed by a store with only the directory, which needs no further erasure", () => {
    const [{ server }, erased] = [parties(), member("server")];
    expect(leftoversOf(erased.store).stage).toBe("released");
    copyDirectory(server, erased, ann);
    expect([erased.keys(), leftoversOf(erased.store).stage]).toEqual([[own], "none"]);
    expect(dump(erased.store).join()).not.toContain("7676");
  });
});
