/** The author's side of deposits, between whole nodes in virtual time. */
import { expect, test } from "vitest";
import { CoterieError } from "../../src/core/errors.ts";
import type { MemberCalls } from "../../src/core/ports.ts";
import { getRegister } from "../../src/crdt/register.ts";
import { depositLimits } from "../../src/durability/limits.ts";
import { writeKeys } from "../../src/features/kv/write-keys.ts";
import { openNamespace } from "../../src/features/namespace-resolver.ts";
import { register } from "../state/fixture.ts";
import { digestOf, meet, startNode, type TestNode, until } from "../support/test-node.ts";

/** Ann writes, and Bob is nearer than Cat. */
async function startGroup() {
  const nodes = ["ann", "bob", "cat"].map((name) => startNode(name));
  const [ann, bob, cat] = nodes as [TestNode, TestNode, TestNode];
  const handlers = new Map<string, MemberCalls["call"]>();
  const sent: string[] = [];
  const roundTripsMs = new Map(nodes.map(({ identity }, at) => [identity.peer, at]));
  for (const [at, { clock, identity, node }] of nodes.entries()) {
    const callsOf = (purpose: string): MemberCalls => ({
      async call(peer, request, signal) {
        if (purpose !== "audit") sent.push(`${purpose} ${peer}`);
        await clock.sleep(1);
        return handlers.get(`${purpose} ${peer}`)!(identity.peer, request, signal);
      },
      serve(handler) {
        handlers.set(`${purpose} ${identity.peer}`, handler);
        return () => undefined;
      },
    });
    await node.membership.join(`n${at}`, "0.7.0", {});
    node.durability.start({
      questions: callsOf("audit"),
      reverseAudits: callsOf("reverse"),
      confirmations: callsOf("confirm"),
      deposits: {
        calls: callsOf("deposit"),
        holders: () => [cat.identity.peer, bob.identity.peer],
      },
      roundTripMs: (peer) => roundTripsMs.get(peer)!,
      dataSets: () => [node.publicData],
      receipts: [],
      isTooOld: () => false,
    });
  }
  await Promise.all([meet(ann, bob), meet(ann, cat), meet(bob, cat)]);
  await until(() => new Set(nodes.map(digestOf)).size === 1, 60_000);
  const put = (copies: number, entry = register("k", "v")) => {
    const params = { ns: "default" };
    const request = {
      params,
      query: { copies, timeoutMs: 2_000 },
      signal: new AbortController().signal,
    };
    return writeKeys(ann, request, openNamespace(ann, params, "write"), [entry], {
      isPlainPut: true,
    });
  };
  return { ann, bob, cat, handlers, put, roundTripsMs, sent };
}

const depositTo = ({ identity }: TestNode) => `deposit ${identity.peer}`;
const isDeposit = (call: string) => call.startsWith("deposit");
const hasValue = ({ state }: TestNode) => getRegister(state, "default", "k") !== undefined;

test.each([1, 2])(
  "a put with %i copies goes to as many of the nearest members, and asks nothing",
  async (copies) => {
    const { bob, cat, put, sent } = await startGroup();
    await put(copies);
    const holders = [bob, cat].slice(0, copies);
    expect(sent).toEqual(holders.map(depositTo));
    expect(holders.every(hasValue)).toBe(true);
  },
);

test.each(["ann", "bob", "cat"] as const)(
  "the flushes overlap, and the reply waits for %s's",
  async (name) => {
    const group = await startGroup();
    const release = group[name].store.hold();
    const reply = group.put(2).then(() => "replied");
    expect(await Promise.race([reply, group.ann.clock.sleep(100)])).toBeUndefined();
    expect(group.sent).toEqual([group.bob, group.cat].map(depositTo));
    release();
    await reply;
  },
);

test("concurrent puts share a request", async () => {
  const { ann, bob, put, sent } = await startGroup();
  await Promise.all(Array.from({ length: 20 }, (_, at) => put(1, register(`k${at}`, "v"))));
  expect(sent).toEqual([depositTo(bob)]);
  expect(ann.metrics.read()).toMatchObject({ "durability.deposits_confirmed": 20 });
});

const failures = Object.entries<MemberCalls["call"]>({
  refuses: async () => Uint8Array.of(0),
  "sends an empty answer": async () => new Uint8Array(0),
  fails: () => Promise.reject(new CoterieError("REFUSED", "no such protocol")),
  "is silent": () => new Promise(() => {}),
});

test.each(failures)(
  "if the holder %s, the batch is confirmed, and the next put goes elsewhere",
  async (_how, handler) => {
    const { ann, bob, cat, handlers, put, sent } = await startGroup();
    handlers.set(depositTo(bob), handler);
    const beganMs = ann.clock.monotonicMs();
    await put(1);
    expect(ann.clock.monotonicMs() - beganMs).toBeLessThan(500);
    expect(sent.splice(0)).toEqual([depositTo(bob), expect.stringContaining("confirm")]);
    await put(1);
    expect(sent).toEqual([depositTo(cat)]);
  },
);

test.each(failures)("a holder that %s is not one of the copies", async (_how, handler) => {
  const { cat, handlers, put } = await startGroup();
  handlers.set(depositTo(cat), handler);
  cat.store.failAfter(0);
  await expect(put(2)).rejects.toMatchObject({ code: "TIMEOUT" });
});

test("a holder that has refused is tried again after a pause", async () => {
  const { ann, bob, handlers, put, sent } = await startGroup();
  handlers.set(depositTo(bob), async () => Uint8Array.of(0));
  await put(1);
  await ann.clock.sleep(depositLimits.pauseMs + 1);
  await put(1);
  expect(sent.filter(isDeposit)).toEqual([bob, bob].map(depositTo));
});

test("large values, deletions and distant members get their copies without deposits", async () => {
  const { bob, cat, put, roundTripsMs, sent } = await startGroup();
  await put(1, register("k", "v".repeat(depositLimits.valueBytesMax)));
  expect(hasValue(bob)).toBe(true);
  await put(1, register("k"));
  expect(hasValue(bob)).toBe(false);
  roundTripsMs.set(cat.identity.peer, depositLimits.roundTripMsMax + 1);
  await put(2);
  expect([bob, cat].every(hasValue)).toBe(true);
  expect(sent.filter(isDeposit)).toEqual([]);
});
