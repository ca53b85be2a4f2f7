import { describe, expect, test } from "vitest";
import { timestampMs } from "../../src/state/hybrid-clock.ts";
import { getRegister } from "../../src/crdt/register.ts";
import { register, testWriter } from "../state/fixture.ts";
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
