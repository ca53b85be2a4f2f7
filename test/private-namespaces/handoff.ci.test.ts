import { expect, test } from "vitest";
import { Model } from "../../sim/checks/model.ts";
import { Prng } from "../../sim/engine/prng.ts";
import { createNodes } from "../../sim/scopes/nodes.ts";
import { Trace } from "../../sim/engine/trace.ts";
import { VirtualTime } from "../../sim/engine/virtual-clock.ts";
import { Wires } from "../../sim/transport/wires.ts";
import { encodeUtf8 } from "../../src/core/codec.ts";
import { registerEntry, registerKeyRef } from "../../src/crdt/register.ts";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import { scopeLimits } from "../../src/private-namespaces/limits.ts";
import { rulePrefix } from "../../src/private-namespaces/policy.ts";
import { bySuite } from "../../harness/suite.ts";

async function startSharded(
  seed: number,
  count: number,
  latencyMs: number,
  replaceAfterMs = 2_000,
) {
  const prng = new Prng(seed);
  const time = new VirtualTime(prng.fork("ties"));
  const wires = new Wires(time, prng.fork("wires"), new Trace(undefined), latencyMs);
  const options = { nodes: count, connectionsWanted: count - 1, flushesEarly: false };
  const model = new Model(() => time.nowMs);
  const nodes = createNodes(wires, model, prng, options);
  const pass = (forMs: number) => time.runUntil(time.nowMs + forMs);
  const scopesOf = (node: (typeof nodes)[number]) => node.process!.node.scopes;
  for (const node of nodes) node.start();
  await pass(5_000);
  const created = scopesOf(nodes[0]!).create("m", [
    { name: `${rulePrefix}all`, fields: { access: "write" } },
    { name: "copies", fields: { count: 3, replaceAfterMs } },
  ]);
  await pass(60_000);
  const { id } = await created;
  const holders = () => nodes.filter((node) => node.process?.node.scopes.get(id) !== undefined);
  const put = (node: (typeof nodes)[number], keys: string[]) => {
    const entries = keys.map((key) => registerEntry(key, { kind: "text", bytes: encodeUtf8(key) }));
    void scopesOf(node).get(id)!.serve().node.write(scopeNamespace, entries);
  };
  return { prng, time, wires, model, nodes, id, pass, scopesOf, holders, put };
}

/** A holder returns to a busy namespace that no longer needs it, over slow links. It alone has one key. */
async function returnLate(missed: number) {
  const group = await startSharded(1, 4, 300);
  const { time, wires, model, nodes, id, pass, scopesOf, holders, put } = group;
  const [late, writer] = holders();
  const directions = nodes.map(({ peer }) => wires.direction(late!.peer, peer));
  for (const direction of directions) wires.block(direction);
  put(late!, ["only here"]);
  void scopesOf(late!).placer.setDraining(true);
  await pass(10_000);
  late!.crash("kill");
  wires.heal();
  await pass(60_000);
  put(
    writer!,
    Array.from({ length: missed }, (_, index) => `key ${index}`),
  );
  await pass(60_000);

  late!.start();
  const returnedMs = time.nowMs;
  for (let count = 0; holders().includes(late!) && count < 200; count++) {
    put(writer!, [`key ${count % 20}`]);
    await pass(250);
  }
  const key = registerKeyRef(scopeNamespace, "only here");
  const hasKey = holders().map(
    (node) => [...scopesOf(node).get(id)!.current.state.live(key)].length,
  );
  return { tookMs: time.nowMs - returnedMs, hasKey, violations: model.violations };
}

test.each(bySuite([10], [10, 2_000]))(
  "a copy that has missed %i keys leaves at the first attempt",
  async (missed) => {
    const { tookMs, hasKey, violations } = await returnLate(missed);
    expect(violations).toEqual([]);
    expect(tookMs).toBeLessThan(scopeLimits.handoffMs);
    expect(hasKey).toEqual([1, 1, 1]);
  },
);

test.each(bySuite([10], [10, 18, 29, 39]))(
  "surplus copies leave at the first attempt after three sides have overwritten the same keys (seed %i)",
  async (seed) => {
    const group = await startSharded(seed, 6, 100);
    const { prng, wires, model, nodes, id, pass, scopesOf, holders, put } = group;
    for (const from of nodes) {
      const others = nodes.filter(({ index }) => index % 3 !== from.index % 3);
      for (const to of others) wires.block(wires.direction(from.peer, to.peer));
    }
    for (let count = 0; count < 100; count++) {
      const ready = holders().filter((node) => scopesOf(node).get(id)!.current.isReady);
      put(prng.pick(ready), [`key ${prng.below(30)}`]);
      await pass(200);
    }
    expect(holders().length).toBeGreaterThan(3);
    wires.heal();
    await pass(scopeLimits.handoffMs);
    expect(holders()).toHaveLength(3);
    expect(model.violations).toEqual([]);
  },
);

test("after a failed handoff, a copy stays ready for as long as it tried", async () => {
  const { time, nodes, id, pass, scopesOf, holders } = await startSharded(1, 4, 5);
  const [drained, silent] = holders();
  scopesOf(silent!).get(id)!.sync.receipts.give = () => new Promise(() => undefined);
  void scopesOf(drained!).placer.setDraining(true);
  const { sync } = scopesOf(drained!).get(id)!;
  const changesMs = [];
  for (let count = 0; count < 900; count++) {
    await pass(100);
    if (sync.isLeaving === (changesMs.length % 2 === 0)) changesMs.push(time.nowMs);
  }
  expect(holders()).toHaveLength(nodes.length);
  expect(changesMs).toHaveLength(3);
  expect(changesMs[2]! - changesMs[1]!).toBeGreaterThanOrEqual(scopeLimits.handoffMs);
});

test("no copy leaves before the features have said what they need", async () => {
  const { pass, scopesOf, holders } = await startSharded(1, 4, 5);
  const { needs, placer } = scopesOf(holders()[0]!);
  needs.setKnown(false);
  void placer.setDraining(true);
  await pass(30_000);
  expect(holders()).toHaveLength(4);
  needs.setKnown(true);
  await pass(30_000);
  expect(holders()).toHaveLength(3);
});

test("a holder's downtime adds up over restarts, without the time for which the observer was off", async () => {
  const { nodes, pass, scopesOf, holders } = await startSharded(1, 4, 5, 200_000);
  const spare = nodes.find((node) => !holders().includes(node))!;
  const crashed = holders()[0]!;
  const restart = async (offMs: number): Promise<void> => {
    spare.crash("kill");
    await pass(offMs);
    spare.start();
  };
  crashed.crash("kill");
  await pass(100_000);
  await restart(300_000);
  await pass(80_000);
  expect(holders()).not.toContain(spare);
  await restart(1_000);
  await pass(120_000);
  expect(holders()).toContain(spare);

  crashed.start();
  await pass(60_000);
  await restart(1_000);
  expect(scopesOf(spare).downtimes.totalMs(crashed.peer)).toBe(0);
});

test("after a long time off, a node gives offline holders a minute to return", async () => {
  const { nodes, pass, holders } = await startSharded(1, 4, 5, 200_000);
  const spare = nodes.find((node) => !holders().includes(node))!;
  const offline = holders()[0]!;
  void offline.process!.node.membership.goOffline();
  await pass(2_000);
  for (const node of [offline, spare]) node.crash("kill");
  await pass(300_000);
  spare.start();
  await pass(50_000);
  expect(holders()).not.toContain(spare);
  await pass(20_000);
  expect(holders()).toContain(spare);
});
