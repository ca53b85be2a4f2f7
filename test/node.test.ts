import { describe, expect, test } from "vitest";
import { encodeUtf8 } from "../src/core/codec.ts";
import { limits } from "../src/core/limits.ts";
import { encodeBundleMessage, stateTopic } from "../src/gossip/messages.ts";
import { getRegister } from "../src/crdt/register.ts";
import { stateLimits } from "../src/state/limits.ts";
import { makeBatch, register, stampOf, testWriter } from "../harness/state.ts";
import { codedError } from "./support/coded-error.ts";
import { digestOf, meet, network, startNode, type TestNode, until } from "./support/test-node.ts";

function valueAt({ state }: TestNode, key: string): string | undefined {
  const record = getRegister(state, "default", key);
  return record === undefined ? undefined : Buffer.from(record.value.bytes).toString();
}

async function put({ node: driver }: TestNode, key: string, value: string): Promise<bigint> {
  return driver.write("default", [register(key, value)]);
}

describe("two nodes", () => {
  test("that wrote apart are equal soon after they meet, the later write of a key winning", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    const writes: Promise<bigint>[] = [];
    for (let index = 0; index < 300; index++) {
      writes.push(put(a, `a ${index}`, "from a"), put(b, `b ${index}`, "from b"));
    }
    await Promise.all(writes);
    await put(a, "both", "first");
    await b.clock.sleep(1);
    await put(b, "both", "second");
    expect(digestOf(a)).not.toBe(digestOf(b));
    a.net.connect(b.net);
    await until(() => digestOf(a) === digestOf(b));
    expect(a.state.valueCount("default")).toBe(601);
    expect([valueAt(a, "b 299"), valueAt(b, "a 299"), valueAt(a, "both")]).toEqual([
      "from b",
      "from a",
      "second",
    ]);
    expect(a.node.sync.status().bytesIn).toBeGreaterThan(10_000);
  });

  test("tell each other by gossip while they are connected, and by reconciliation what gossip lost", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    await meet(a, b);
    await put(a, "k", "1");
    await until(() => valueAt(b, "k") === "1");
    expect(b.net.verdicts).toContain("accept");
    a.net.internet.wires.direction(a.net.self, b.net.self).drops = 1;
    await put(a, "lost", "2");
    a.net.disconnect(b.net);
    a.net.connect(b.net);
    await until(() => valueAt(b, "lost") === "2" && digestOf(a) === digestOf(b));
  });

  test.each(["gossip", "reconciliation"])(
    "hold back what %s brings while the disk lags",
    async (way) => {
      const [a, b] = [startNode("a"), startNode("b")];
      if (way === "gossip") await meet(a, b);
      const release = b.store.hold();
      await put(a, "k", "1");
      if (way !== "gossip") a.net.connect(b.net);
      await until(() => b.store.waits > 0 || valueAt(b, "k") !== undefined);
      expect(valueAt(b, "k")).toBeUndefined();
      release();
      await until(() => valueAt(b, "k") === "1");
    },
  );

  test("measure how long a write takes to the disk, and to the other one", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    await meet(a, b);
    const before = a.metrics.duration("write.durable").sumMs;
    const release = a.store.hold();
    const written = put(a, "k", "1");
    await a.clock.sleep(700);
    release();
    await written;
    expect(a.metrics.duration("write.durable").sumMs - before).toBeGreaterThanOrEqual(700);
    await until(() => valueAt(b, "k") === "1");
    const { counts, sumMs } = b.metrics.duration("write.seen");
    expect(Math.max(...counts)).toBeGreaterThan(0);
    expect(sumMs).toBeLessThan(10_000);
  });

  test("know that they agree once a session has compared them, until they part", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    expect(a.node.sync.outOfSyncForMs(b.net.self)).toBeUndefined();
    await meet(a, b);
    await until(() => a.node.sync.outOfSyncForMs(b.net.self) === 0);
    a.net.disconnect(b.net);
    await until(() => a.node.sync.outOfSyncForMs(b.net.self) === undefined);
  });

  test("know that one is out of sync while its disk is full, and agree once it has space", async () => {
    const nodes = [startNode("a", { wrongByMs: -60_000 }), startNode("b", { wrongByMs: -60_000 })];
    const [opener, other] = nodes.toSorted((a, b) => (a.net.self < b.net.self ? -1 : 1));
    await put(opener!, "k", "1");
    for (const { clock } of nodes) clock.wrongByMs = 0; // a minute later
    other!.store.failAfter(0);
    opener!.net.connect(other!.net);
    const outOfSyncForMs = () => opener!.node.sync.outOfSyncForMs(other!.net.self);
    await until(() => (outOfSyncForMs() ?? 0) > 0);
    other!.store.failAfter(undefined);
    await until(() => outOfSyncForMs() === 0);
    expect(valueAt(other!, "k")).toBe("1");
  });

  test("hear of the first share of their network by gossip", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    await meet(a, b);
    await a.node.write("shares", [register("k", "1")]);
    await until(() => b.state.valueCount("shares") === 1);
    expect(b.net.verdicts).toContain("accept");
  });

  test("hand on what is too large for gossip", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    a.net.connect(b.net);
    await put(a, "small", "1");
    await until(() => digestOf(a) === digestOf(b));
    const large = "x".repeat(limits.valueBytesMax);
    await put(a, "large", large);
    await until(() => valueAt(b, "large") === large);
  });

  test("agree although they created 140 namespaces each while they were apart", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    const writes = [a, b].flatMap(({ node }, side) =>
      Array.from({ length: 140 }, (_, index) => {
        return node.write(`n${side}-${index}`, [register("k", "1")]);
      }),
    );
    await Promise.all(writes);
    a.net.connect(b.net);
    await until(() => digestOf(a) === digestOf(b));
    expect(a.state.namespaces().length).toBeGreaterThanOrEqual(280);
    expect(a.net.gossip.topics().length).toBe(2);
  });

  test("write to namespaces that the other one created", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    await a.node.write("only-a", [register("k", "1")]);
    a.net.connect(b.net);
    await until(() => digestOf(a) === digestOf(b));
    await b.node.write("only-a", [register("k2", "2")]);
    await until(() => digestOf(a) === digestOf(b));
    expect(a.state.valueCount("only-a")).toBe(2);
  });

  test("are equal again after their connection broke in the middle of it all, many times", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    for (let round = 0; round < 6; round++) {
      const writes = Array.from({ length: 200 }, (_, index) =>
        put(round % 2 === 0 ? a : b, `${round} ${index}`, "v".repeat(200)),
      );
      await Promise.all(writes);
      a.net.connect(b.net);
      await a.clock.sleep(2 * round);
      a.net.disconnect(b.net);
    }
    a.net.connect(b.net);
    await until(() => digestOf(a) === digestOf(b));
    expect(a.state.valueCount("default")).toBe(1_200);
  });
});

describe("a write", () => {
  test("is acknowledged and published once it is on disk, not before", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    await meet(a, b);
    await put(a, "first", "1");
    await until(() => a.net.published.length > 0);
    const published = a.net.published.length;
    const release = a.store.hold();
    let acknowledged = false;
    const written = put(a, "k", "1").then(() => (acknowledged = true));
    await until(() => valueAt(a, "k") === "1");
    await a.clock.sleep(20);
    expect([acknowledged, a.net.published.length]).toEqual([false, published]);
    release();
    await written;
    await until(() => a.net.published.length > published);
  });

  test("of many at once shares signatures with the others", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    await meet(a, b);
    const before = a.store.writes;
    await Promise.all(Array.from({ length: 256 }, (_, index) => put(a, `k ${index}`, "v")));
    await until(() => valueAt(b, "k 255") === "v");
    expect(a.net.published.length).toBeGreaterThan(0);
    expect(a.net.published.length).toBeLessThanOrEqual(4);
    expect(a.store.writes).toBeGreaterThan(before);
    expect(a.state.valueCount("default")).toBe(256);
  });

  test("that arrives during a flush shares the next batch with the others", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    await meet(a, b);
    const topic = stateTopic(network);
    const batches = (): number => a.net.published.filter((one) => one.topic === topic).length;
    const before = batches();
    const release = a.store.hold();
    const first = put(a, "first", "1");
    await until(() => valueAt(a, "first") === "1");
    const others = ["x", "y", "z"].map((key) => put(a, key, "1"));
    release();
    await Promise.all([first, ...others]);
    expect(batches() - before).toBe(2);
  });

  test("given up before it is made is not made", async () => {
    const a = startNode("a");
    const controller = new AbortController();
    const written = a.node.write("default", [register("k", "1")], controller.signal);
    controller.abort();
    await codedError(() => written, "ABORTED");
    await codedError(() => a.node.write("default", [register("k")], controller.signal), "ABORTED");
    await put(a, "other", "1");
    expect(valueAt(a, "k")).toBeUndefined();
  });

  test("that the disk refuses is told by a code, and the next one is taken when there is room", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    await put(a, "before", "1");
    for (const writes of [0, 3]) {
      a.store.failAfter(writes);
      const refused = await Promise.allSettled([put(a, "k", "1"), put(a, "l", "1")]);
      for (const one of refused) expect(one).toMatchObject({ reason: { code: "STORE_FULL" } });
      expect(a.node.disk.isWritable).toBe(false);
      expect(valueAt(a, "k")).toBeUndefined();
      expect(valueAt(a, "before")).toBe("1");
    }
    // others' entries are not taken in either, but neither is the session's end
    await put(b, "theirs", "2");
    a.net.connect(b.net);
    await until(() => (a.metrics.read()["store.store_full"] ?? 0) >= 3);
    a.store.failAfter(undefined);
    await put(a, "k", "2");
    expect(a.node.disk.isWritable).toBe(true);
    await until(() => valueAt(a, "theirs") === "2" && digestOf(a) === digestOf(b));
  });

  test("beyond what may wait is refused at once", async () => {
    const a = startNode("a");
    const release = a.store.hold();
    const first = put(a, "first", "1");
    await until(() => valueAt(a, "first") === "1");
    const value = "x".repeat(limits.valueBytesMax - 300);
    const waiting: Promise<unknown>[] = [];
    for (let index = 0; index < stateLimits.writeQueueBytesMax / limits.valueBytesMax; index++) {
      waiting.push(put(a, `k ${index}`, value).catch((error: unknown) => error));
    }
    await codedError(() => put(a, "one more", value), "OVERLOADED");
    expect(a.metrics.read()["write.queue_full"]).toBe(1);
    a.node.stop();
    release();
    const results = await Promise.all([first.catch((error: unknown) => error), ...waiting]);
    for (const result of results) expect(result).toMatchObject({ code: "SHUTTING_DOWN" });
  });
});

describe("gossip from others", () => {
  const alice = testWriter("alice");

  function message(
    node: TestNode,
    options: { aheadMs?: number; key?: string; wrong?: boolean } = {},
  ): Uint8Array {
    const { aheadMs = 0, key = "k", wrong = false } = options;
    const entries = [register(key, "v")];
    const stamp = stampOf(node.clock.wallMs() + aheadMs);
    const batch = makeBatch({ writer: alice, network, stamp, entries });
    const bundle = batch.bundle();
    if (wrong) bundle[bundle.length - 1]! ^= 1;
    return encodeBundleMessage(bundle)!;
  }

  const topic = stateTopic(network);

  test("is rejected for what any node would see in the bytes, and ignored for the rest", async () => {
    const a = startNode("a");
    const deliver = (data: Uint8Array, on = topic) => a.net.deliver(on, data, alice.identity.peer);
    expect(deliver(message(a, { wrong: true }))).toBe("reject");
    expect(deliver(Uint8Array.of(1))).toBe("reject");
    expect(deliver(Uint8Array.of(9, 1, 2, 3))).toBe("ignore");
    expect(deliver(message(a), "/some/topic")).toBe("ignore");
    expect(deliver(message(a))).toBe("accept");
    await until(() => valueAt(a, "k") === "v");
    const old = message(a, { aheadMs: -3_600_000 });
    expect(deliver(old)).toBe("ignore");
  });

  test("of the future is held, not relayed, and applied when its time comes", async () => {
    const a = startNode("a");
    const startMs = a.clock.wallMs();
    a.clock.stoppedAtMs = startMs;
    const deliver = (aheadMs: number, key: string) =>
      a.net.deliver(topic, message(a, { aheadMs, key }), alice.identity.peer);
    expect(deliver(90_000, "late")).toBe("ignore");
    expect(deliver(60_050, "soon")).toBe("ignore");
    expect([a.state.quarantined, a.state.namespaces()]).toEqual([2, []]);
    a.clock.stoppedAtMs = startMs + 50;
    await until(() => valueAt(a, "soon") === "v");
    expect(a.state.quarantined).toBe(1);
    a.clock.stoppedAtMs = startMs + 30_000;
    expect(deliver(60_001, "wakes")).toBe("ignore");
    await until(() => valueAt(a, "late") === "v");
    expect(a.state.quarantined).toBe(1);
  });
});

describe("a topic of its own", () => {
  const name = "/coterie/test/topic";

  test("carries messages between nodes, and its receiver decides what is relayed", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    const received: string[] = [];
    b.node.subscribe(name, (data, from) => {
      received.push(
        `${Buffer.from(data).toString()} from ${from === a.identity.peer ? "a" : from}`,
      );
      return data.length > 3 ? "reject" : "accept";
    });
    expect(await a.node.publish(name, encodeUtf8("lost"))).toBe(0);
    a.net.connect(b.net);
    expect(await a.node.publish(name, encodeUtf8("one"))).toBe(1);
    await until(() => received.length === 1);
    expect(received).toEqual(["one from a"]);
    expect(b.net.deliver(name, encodeUtf8("long"), "c")).toBe("reject");
    expect(b.net.deliver(name, encodeUtf8("two"), "c")).toBe("accept");
  });

  test("has one receiver", () => {
    const { node } = startNode("a");
    node.subscribe(name, () => "accept");
    expect(() => node.subscribe(name, () => "accept")).toThrow("already has a receiver");
  });
});

describe("a driver that is stopped", () => {
  test("leaves no timer and no stream, refuses what waits and what comes, and does nothing more", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    await Promise.all(
      Array.from({ length: 2_000 }, (_, index) => put(a, `k ${index}`, "v".repeat(100))),
    );
    void a.net.deliver(
      stateTopic(network),
      encodeBundleMessage(
        makeBatch({
          writer: testWriter("alice"),
          network,
          stamp: stampOf(a.clock.wallMs() + 90_000),
          entries: [register("future")],
        }).bundle(),
      )!,
      "somebody",
    );
    a.net.connect(b.net);
    const { channels } = a.net.to(b.net.self)!;
    await until(() => channels.size > 0);
    const waiting = put(a, "waiting", "v");
    expect(a.clock.pending).toBeGreaterThan(0);
    a.node.stop();
    expect([a.clock.pending, channels.size]).toEqual([0, 0]);
    await codedError(() => waiting, "SHUTTING_DOWN");
    await codedError(() => put(a, "late", "v"), "SHUTTING_DOWN");
    const writes = a.store.writes;
    void a.net.deliver(stateTopic(network), encodeBundleMessage(new Uint8Array(9))!, "b");
    a.net.disconnect(b.net);
    a.net.connect(b.net);
    await b.clock.sleep(1_000);
    expect(a.clock.pending).toBe(0);
    expect(a.store.writes).toBe(writes);
    expect(a.net.to(b.net.self)!.channels.size).toBe(0);
  });
});
