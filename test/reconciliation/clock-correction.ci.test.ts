import { describe, expect, test } from "vitest";
import { timestampAt, timestampMs } from "../../src/state/hybrid-clock.ts";
import { getRegister } from "../../src/crdt/register.ts";
import { register, testWriter } from "../../harness/state.ts";
import { codedError } from "../support/coded-error.ts";
import { digestOf, meet, startNode, type TestNode, until } from "../support/test-node.ts";

const hour = 3_600_000;

function valueAt({ state }: TestNode, key: string): string | undefined {
  const record = getRegister(state, "default", key);
  return record === undefined ? undefined : Buffer.from(record.value.bytes).toString();
}

async function put({ node }: TestNode, key: string, value: string): Promise<number> {
  return timestampMs(await node.write("default", [register(key, value)]));
}

function isAliveAt(other: TestNode, { identity }: TestNode): boolean {
  return other.members.status(identity.peer) === "alive";
}

/** Writes in the same millisecond are concurrent. */
const untilLater = ({ clock }: TestNode, ms: number): Promise<void> =>
  until(() => clock.wallMs() > ms);

const untilAgreed = (...nodes: readonly TestNode[]): Promise<void> =>
  until(() => new Set(nodes.map(digestOf)).size === 1);

describe("a clock that was wrong and was then corrected", () => {
  test("blocks no write, and others see the member", async () => {
    const [a, b] = [startNode("a", { wrongByMs: 2 * hour }), startNode("b")];
    await a.node.membership.join("a", "1.0.0", {});
    await b.node.membership.join("b", "1.0.0", {});
    a.clock.wrongByMs = 0;
    expect(await put(a, "k", "1")).toBeLessThanOrEqual(a.clock.wallMs());
    a.net.connect(b.net);
    await until(() => isAliveAt(b, a) && isAliveAt(a, b) && valueAt(b, "k") === "1");
    expect(await put(a, "k", "2")).toBeLessThanOrEqual(a.clock.wallMs());
    await until(() => valueAt(b, "k") === "2");
  });

  test("leaves nothing that overwrites later writes", async () => {
    const gapMs = 500;
    const a = startNode("a", { wrongByMs: 100_000 });
    const b = startNode("b", { wrongByMs: -gapMs });
    await put(a, "apart", "old");
    for (const { clock } of [a, b]) clock.wrongByMs += gapMs;
    await put(b, "apart", "new");
    const connectedMs = performance.now();
    a.net.connect(b.net);
    await untilAgreed(a, b);
    expect([valueAt(a, "apart"), valueAt(b, "apart")]).toEqual(["new", "new"]);
    const oldMs = await put(a, "together", "old");
    // A neighbour's clock is known to within half a round trip, and both readings are rounded.
    const errorMs = (performance.now() - connectedMs) / 2 + 2;
    expect(oldMs).toBeLessThanOrEqual(b.clock.wallMs() + errorMs);
    a.clock.wrongByMs = 0;
    await untilLater(b, oldMs);
    await put(b, "together", "new");
    await untilAgreed(a, b);
    expect([valueAt(a, "together"), valueAt(b, "together")]).toEqual(["new", "new"]);
    expect(a.state.clock.leadMs(b.clock.wallMs())).toBe(0);
  });
});

test("nodes whose clocks were wrong together go on together once they are right", async () => {
  const [a, b] = [startNode("a", { wrongByMs: hour }), startNode("b", { wrongByMs: hour })];
  await meet(a, b);
  await put(a, "k", "1");
  await untilAgreed(a, b);
  a.clock.wrongByMs = 0;
  b.clock.wrongByMs = 0;
  await put(a, "k", "2");
  await until(() => valueAt(b, "k") === "2");
  await put(b, "k", "3");
  await until(() => valueAt(a, "k") === "3");
});

test("a clock that is set forward while the node runs does not date writes ahead", async () => {
  const [a, b] = [startNode("a"), startNode("b")];
  await meet(a, b);
  a.clock.wrongByMs = hour;
  await put(a, "k", "old");
  await untilAgreed(a, b);
  await put(b, "k", "new");
  await untilAgreed(a, b);
  expect([valueAt(a, "k"), valueAt(b, "k")]).toEqual(["new", "new"]);
});

test("a clock that is set back while the disk is full is not taken for right", async () => {
  const [a, b] = [startNode("a", { wrongByMs: 2 * hour }), startNode("b")];
  await put(a, "k", "1");
  a.store.failAfter(0);
  a.clock.wrongByMs = hour;
  a.node.clocks.record(b.identity.peer, -hour);
  await codedError(() => put(a, "k", "2"), "STORE_FULL");
  a.store.failAfter(undefined);
  await until(() => a.node.clocks.isReady);
  expect(await put(a, "k", "2")).toBeLessThanOrEqual(b.clock.wallMs());
});

describe("what a node writes before its first contact", () => {
  test("is published by gossip as soon as its clock was compared", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    await put(a, "k", "1");
    expect(a.net.published).toEqual([]);
    await meet(a, b);
    await until(() => a.net.published.length === 1);
  });

  test("is published at most in part if it is much, and never with a wrong time", async () => {
    const [a, b, c] = [startNode("a"), startNode("b", { wrongByMs: hour }), startNode("c")];
    for (let index = 0; index < 40; index++) await put(a, `${index}`, "1");
    await put(b, "k", "1");
    await meet(a, c);
    await meet(b, c);
    await untilAgreed(a, b, c);
    expect([a.net.published.length, b.net.published.length]).toEqual([32, 0]);
  });
});

describe("the median of the clocks", () => {
  const peers = ["1", "2", "3", "4"].map((name) => testWriter(name).identity.peer);

  /** Offsets are the neighbours' clocks minus the node's own. */
  test.each([
    ["nothing without neighbours", [], undefined],
    ["the difference to a single neighbour that is behind", [-hour], hour],
    ["the difference to a single neighbour that is ahead", [hour], -hour],
    ["nothing for two healthy nodes beside one that is ahead", [0, 3 * hour], 0],
    ["nothing for two healthy nodes beside one that is behind", [0, -3 * hour], 0],
    ["three hours for that one", [-3 * hour, -3 * hour], 3 * hour],
    ["nothing against a minority of liars", [-hour, -hour, 0, 0], 0],
    ["the earlier clock of two in the middle", [-hour, -hour, 0], hour],
  ])("says %s", (_what, offsets, expected) => {
    const { node } = startNode("a");
    for (const [index, offsetMs] of offsets.entries()) node.clocks.record(peers[index]!, offsetMs);
    expect(node.clocks.offsetMs()).toBe(expected);
  });

  test("counts a reading that may be late only if the next one agrees", () => {
    const { clocks } = startNode("a").node;
    const offsets = [0, -10_000, -20_000, -20_100].map((offsetMs) => {
      clocks.record(peers[0]!, offsetMs, true);
      return clocks.offsetMs();
    });
    expect(offsets).toEqual([0, 0, 0, 20_100]);
  });
});

describe("a single neighbour whose clock has gone back", () => {
  const day = 24 * hour;

  /** `a` has only `slow` as a neighbour, and `far` is out of reach. */
  async function chain(aheadMs = 0) {
    const nodes = [startNode("a", { wrongByMs: aheadMs }), startNode("slow"), startNode("far")];
    const [a, slow, far] = nodes as [TestNode, TestNode, TestNode];
    for (const [at, { node }] of nodes.entries()) await node.membership.join(`n${at}`, "1.0.0", {});
    await meet(slow, far);
    await meet(a, slow);
    await until(() => a.members.all().length === 3);
    await untilAgreed(a, slow, far);
    slow.net.disconnect(far.net);
    return { a, slow, far };
  }

  async function restartBehind(a: TestNode, slow: TestNode, byMs: number): Promise<void> {
    a.net.disconnect(slow.net);
    await until(() => a.node.clocks.neighbours === 0);
    slow.clock.wrongByMs -= byMs;
    await meet(a, slow);
  }

  const errorMs = async (writer: TestNode, right: TestNode): Promise<number> =>
    Math.abs((await put(writer, "k", "new")) - right.clock.wallMs());

  test.each([0, hour])("does not backdate the writes of a node that is %i ms ahead", async (ms) => {
    const { a, slow, far } = await chain(ms);
    // No timestamp is later than the slow clock, so only the earlier comparison speaks against it.
    await a.clock.sleep(hour / 6);
    await put(far, "k", "old");
    await restartBehind(a, slow, hour / 10);
    await a.clock.sleep(hour / 6);
    expect(await errorMs(a, far)).toBeLessThan(1_000);
    await meet(a, far);
    await untilAgreed(a, far);
    expect(valueAt(far, "k")).toBe("new");
  });

  test("does not move back what was written before the contact", async () => {
    const { a, slow, far } = await chain();
    a.net.disconnect(slow.net);
    await a.clock.sleep(30_000);
    await put(far, "k", "old");
    await a.clock.sleep(30_000);
    await put(a, "k", "new");
    await restartBehind(a, slow, day);
    await until(() => a.node.clocks.isReady);
    await meet(a, far);
    await untilAgreed(a, far);
    expect(valueAt(far, "k")).toBe("new");
  });

  test("is known by a later timestamp if the clocks have not been compared since", async () => {
    const { a, slow, far } = await chain();
    a.net.disconnect(slow.net);
    for (const { clock } of [a, slow, far]) clock.wrongByMs += 3 * day;
    a.state.clock.observe(timestampAt(far.clock.wallMs() - hour));
    await restartBehind(a, slow, day);
    expect(await errorMs(a, far)).toBeLessThan(1_000);
  });

  test("is believed if this clock has gone back too", async () => {
    const { a, slow } = await chain();
    a.clock.wrongByMs = -hour;
    await restartBehind(a, slow, 2 * hour);
    expect(Math.abs(a.node.clocks.writeTime().nowMs - slow.clock.wallMs())).toBeLessThan(1_000);
  });

  test("leaves no correction behind once this clock has been set right", async () => {
    const { a, slow, far } = await chain(hour);
    await restartBehind(a, slow, day);
    a.clock.wrongByMs = 0;
    await a.clock.sleep(60_000);
    expect(await errorMs(a, far)).toBeLessThan(1_000);
  });

  test("is told apart from an own clock that jumps ahead", async () => {
    const { a, slow } = await chain();
    a.net.disconnect(slow.net);
    a.clock.wrongByMs = day;
    await put(a, "early", "1");
    await restartBehind(a, slow, 0);
    await until(() => valueAt(slow, "early") === "1");
    expect(await errorMs(a, slow)).toBeLessThan(1_000);
  });

  test("is believed again once it is right, whatever this clock has done meanwhile", async () => {
    const { a, slow } = await chain();
    const believed = (): number => a.node.clocks.believedOffsets().get(slow.identity.peer)!;
    await restartBehind(a, slow, hour);
    expect(believed()).toBe(0);
    a.clock.wrongByMs = day;
    await restartBehind(a, slow, 0);
    await restartBehind(a, slow, -hour);
    expect(Math.abs(believed() + day)).toBeLessThan(1_000);
  });

  test("is believed once a second neighbour has agreed with it", async () => {
    const { a, slow, far } = await chain();
    far.clock.wrongByMs = -hour;
    await restartBehind(a, slow, hour);
    a.net.connect(far.net);
    await until(() => a.node.clocks.neighbours === 2);
    a.net.disconnect(far.net);
    await until(() => a.node.clocks.neighbours === 1);
    expect(Math.abs(a.node.clocks.writeTime().nowMs - slow.clock.wallMs())).toBeLessThan(1_000);
  });

  test("still gets the writes of the only other member", async () => {
    const [a, slow] = [startNode("a"), startNode("slow")];
    for (const { node } of [a, slow]) await node.membership.join("n", "1.0.0", {});
    await meet(a, slow);
    await untilAgreed(a, slow);
    await restartBehind(a, slow, day);
    await a.clock.sleep(hour / 6);
    await put(a, "k", "new");
    await until(() => valueAt(slow, "k") === "new");
  });
});
