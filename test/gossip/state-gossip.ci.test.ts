/** Batches over a kibibyte are announced and pulled: once by each node, from whoever has them. */
import { describe, expect, test, vi } from "vitest";
import { sha256 } from "../../src/core/identity.ts";
import { limits } from "../../src/core/limits.ts";
import type { ValidationResult } from "../../src/core/ports.ts";
import { gossipLimits } from "../../src/gossip/limits.ts";
import {
  decodeBatchAnnouncement,
  encodeBodyResponse,
  encodeBatchAnnouncement,
  encodeBundleMessage,
  isBatchAnnouncement,
  stateTopic,
} from "../../src/gossip/messages.ts";
import { joinBatch, splitBatch } from "../../src/state/format/bundle.ts";
import { type Batch, makeBatch, register, stampOf, testWriter } from "../../harness/state.ts";
import { codedError } from "../support/coded-error.ts";
import type { TestNet } from "../support/test-net.ts";
import {
  digestOf,
  network,
  meet,
  startNet,
  startNode,
  type TestNode,
  until,
} from "../support/test-node.ts";

const topic = stateTopic(network);
const alice = testWriter("alice");

function batchNow(
  node: TestNode,
  size = 60,
  change: { aheadMs?: number; value?: string } = {},
): Batch {
  const stamp = stampOf(node.clock.wallMs() + (change.aheadMs ?? 0));
  const entries = Array.from({ length: size }, (_, index) =>
    register(`key ${index}`, change.value ?? `v ${index}`),
  );
  return makeBatch({ writer: alice, network, stamp, entries });
}

function announced(batch: Batch): { message: Uint8Array; body: Uint8Array } {
  const { head, body } = splitBatch(batch.bundle());
  const message = encodeBatchAnnouncement({ head, size: body.length, hash: sha256(body) });
  return { message, body };
}

/** A peer that answers body requests with `answer`. */
function peerOf(node: TestNode, name: string, answer: () => Uint8Array[]): TestNet {
  const peer = startNet(name);
  peer.answerPulls(answer);
  peer.connect(node.net);
  return peer;
}

function tell(node: TestNode, message: Uint8Array, from: TestNet): Promise<ValidationResult> {
  return Promise.resolve(node.net.deliver(topic, message, from.self));
}

describe("a large batch", () => {
  test("crosses a line of nodes, and each of them once", async () => {
    const nodes = ["a", "b", "c", "d"].map((name) => startNode(name));
    for (const [index, node] of nodes.slice(1).entries()) await meet(nodes[index]!, node);
    await meet(nodes[0]!, nodes[3]!);
    await until(() => nodes.every((node) => digestOf(node) === digestOf(nodes[0]!)));
    await until(() => nodes.every(({ net }) => net.gossip.meshPeers(topic).length === 2));
    const entries = Array.from({ length: 100 }, (_, index) =>
      register(`k ${index}`, "v".repeat(64)),
    );
    await nodes[0]!.node.write("default", entries);
    await until(() => nodes.every((node) => node.state.valueCount("default") === 100));
    const sent = nodes.flatMap(({ net }) => net.published).filter(({ data }) => data[0] === 2);
    expect(sent.length).toBe(1);
    expect(isBatchAnnouncement(sent[0]!.data)).toBe(true);
    const { size } = decodeBatchAnnouncement(sent[0]!.data);
    const pulled = nodes.map(({ node: driver }) => driver.pullTraffic().bytesIn);
    expect(pulled).toEqual([0, size + 1, size + 1, size + 1]);
    // class, type and the lengths of the entries are written once
    expect(size).toBeLessThan(100 * (64 + 5 + 6));
  });

  test("too large for a gossip message arrives without a reconciliation session", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    a.net.connect(b.net);
    await a.node.write("default", [register("small", "1")]);
    const isQuiet = ({ node: driver }: TestNode): boolean => {
      const { sessions, active } = driver.sync.status();
      return sessions > 0 && active === 0;
    };
    await until(() => digestOf(a) === digestOf(b) && isQuiet(a) && isQuiet(b));
    await a.clock.sleep(2_000); // The first write may still be announced.
    const { sessions } = b.node.sync.status();
    await a.node.write("default", [register("large", "x".repeat(200_000))]);
    await until(() => digestOf(a) === digestOf(b));
    expect(b.node.sync.status().sessions).toBe(sessions);
    expect(b.node.pullTraffic().bytesIn).toBeGreaterThan(200_000);
  });

  test("arrives by gossip although earlier and concurrent ones have the same entries", async () => {
    const nodes = ["a", "b", "c"].map((name) => startNode(name));
    for (const [index, node] of nodes.slice(1).entries()) await meet(nodes[index]!, node);
    await until(() => nodes[1]!.net.gossip.meshPeers(topic).length === 2);
    const entries = [register("k", "v".repeat(2_000))];
    for (const namespaces of [["first"], ["second"], ["third", "fourth"], ["fifth"]]) {
      await Promise.all(namespaces.map((namespace) => nodes[0]!.node.write(namespace, entries)));
      await until(() => nodes.every((node) => digestOf(node) === digestOf(nodes[0]!)));
    }
    for (const { metrics } of nodes)
      expect(Object.keys(metrics.read()).filter((name) => name.includes("body_requests"))).toEqual(
        [],
      );
    for (const { node } of nodes.slice(1))
      expect(node.pullTraffic().bytesIn).toBeGreaterThan(4 * 2_000);
  });

  test("in a stream is not announced again to peers that have it from its author", async () => {
    const nodes = ["a", "b", "c"].map((name) => startNode(name));
    for (const [index, node] of nodes.entries()) await meet(nodes.at(index - 1)!, node);
    await until(() => nodes.every(({ net }) => net.gossip.meshPeers(topic).length === 2));
    for (let count = 1; count <= 12; count++) {
      await nodes[0]!.node.write("default", [register(`k ${count}`, "v".repeat(2_000))]);
      await until(() => nodes.every((node) => node.state.valueCount("default") === count));
    }
    for (const { metrics, node } of nodes.slice(1)) {
      expect(metrics.read()["gossip.relays_pruned"]).toBeGreaterThan(0);
      expect(node.pullTraffic().bytesIn).toBeGreaterThan(12 * 2_000);
    }
  });

  test("of a kibibyte or less travels in the message", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    await meet(a, b);
    await a.node.write("default", [register("k", "v".repeat(900))]);
    await a.node.write("default", [register("l", "v".repeat(1_100))]);
    await until(() => a.net.published.length >= 2);
    expect(a.net.published.map(({ data }) => data[0])).toEqual([1, 2]);
  });
});

describe("an announcement", () => {
  test("is accepted once its body is here, and relayed no sooner", async () => {
    const a = startNode("a");
    const { message, body } = announced(batchNow(a));
    const { promise: asked, resolve } = Promise.withResolvers<void>();
    const peer = peerOf(a, "peer", () => (resolve(), encodeBodyResponse(body)));
    const result = tell(a, message, peer);
    await asked;
    expect(a.state.valueCount("default")).toBe(0);
    expect(await result).toBe("accept");
    await until(() => a.state.valueCount("default") === 60);
  });

  test("of bytes that any node would refuse is rejected, unread or not", async () => {
    const a = startNode("a");
    const batch = batchNow(a);
    const { message, body } = announced(batch);
    const peer = peerOf(a, "peer", () => encodeBodyResponse(body));
    const forged = message.slice();
    forged[80]! ^= 1;
    expect(await tell(a, forged, peer)).toBe("reject");
    expect(await tell(a, message.subarray(0, 200), peer)).toBe("reject");
    expect(a.node.pullTraffic().bytesIn).toBe(0);
  });

  test("of a body that its header does not cover is rejected", async () => {
    const a = startNode("a");
    const { head } = splitBatch(batchNow(a).bundle());
    const { body } = splitBatch(batchNow(a, 60, { value: "other" }).bundle());
    const message = encodeBatchAnnouncement({ head, size: body.length, hash: sha256(body) });
    const peer = peerOf(a, "peer", () => encodeBodyResponse(body));
    expect(await tell(a, message, peer)).toBe("reject");
    expect(a.state.valueCount("default")).toBe(0);
  });

  test("of the future or long past is left to reconciliation without a pull", async () => {
    const a = startNode("a");
    const peer = peerOf(a, "peer", () => []);
    for (const aheadMs of [70_000, -70_000]) {
      const { message } = announced(batchNow(a, 60, { aheadMs }));
      expect(await tell(a, message, peer)).toBe("ignore");
    }
    expect(a.node.pullTraffic().bytesIn).toBe(0);
    expect(a.metrics.read()).toMatchObject({ "gossip.future": 1, "gossip.stale": 1 });
  });

  test("whose announcer does not give it is had from another, or ignored", async () => {
    const a = startNode("a");
    const { message, body } = announced(batchNow(a));
    const silent = peerOf(a, "silent", () => []);
    const helpful = peerOf(a, "helpful", () => encodeBodyResponse(body));
    silent.gossip.subscribe(topic);
    helpful.gossip.subscribe(topic);
    await silent.gossip.publish(topic, message);
    await helpful.gossip.publish(topic, message);
    await until(() => a.state.valueCount("default") === 60);
    const { message: other } = announced(batchNow(a, 50));
    const gone = peerOf(a, "gone", () => encodeBodyResponse(undefined));
    expect(await tell(a, other, gone)).toBe("ignore");
  });

  test("is not even verified if its sender announced too many without a body", async () => {
    const a = startNode("a");
    const empty = peerOf(a, "empty", () => encodeBodyResponse(undefined));
    const other = peerOf(a, "other", () => encodeBodyResponse(undefined));
    const count = (2 * gossipLimits.peerGossipBurst) / gossipLimits.unsentBodyTokens;
    const batches = Array.from({ length: count }, (_, index) =>
      announced(batchNow(a, 50, { value: `${index}` })),
    );
    await Promise.all(batches.map(({ message }) => tell(a, message, empty)));
    const unsigned = announced(batchNow(a)).message.slice();
    unsigned[unsigned.length - 40]! ^= 1;
    expect(await tell(a, unsigned, empty)).toBe("ignore");
    expect(await tell(a, unsigned, other)).toBe("reject");
  });

  test("whose body no peer sends leads to a session with the sender", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    a.net.connect(b.net);
    await until(() => a.node.sync.status().sessions > 0 && a.node.sync.status().active === 0);
    const { sessions } = a.node.sync.status();
    const batch = batchNow(a);
    b.state.ingest(batch.bundle(), alice.identity.peer, b.clock.wallMs());
    const result = await a.net.deliver(topic, announced(batch).message, b.identity.peer);
    expect(result).toBe("ignore");
    await until(() => a.state.valueCount("default") === 60);
    expect(a.node.sync.status().sessions).toBeGreaterThanOrEqual(sessions);
    expect(a.node.pullTraffic().bytesIn).toBe(1);
  });

  test("with another body than its hash costs the one who gave it", async () => {
    const a = startNode("a");
    const { message, body } = announced(batchNow(a));
    const wrong = body.slice();
    wrong[50]! ^= 1;
    const liar = peerOf(a, "liar", () => encodeBodyResponse(wrong));
    expect(await tell(a, message, liar)).toBe("ignore");
    expect(a.net.banned.get(liar.self)).toBe(limits.banFirstMs);
    expect(a.net.isUp(liar.self)).toBe(false);
  });
});

describe("a batch in two parts", () => {
  test("is the same again, and its body has one spelling", async () => {
    const batch = makeBatch({
      writer: alice,
      network,
      entries: [
        register("a", "1"),
        register("ab", "1"),
        register("b"),
        register("zz", "x".repeat(999)),
      ],
    });
    const { head, body } = splitBatch(batch.bundle());
    expect(joinBatch(head, body)).toEqual(batch.bundle());
    await codedError(() => joinBatch(head, body.subarray(1)), "BAD_FORMAT");
    await codedError(() => joinBatch(head, Uint8Array.of(...body, 0)), "BAD_FORMAT");
    // nothing shared where something is
    const plain = batch.entries.flatMap((entry) => [0, ...varint(entry.length), ...entry]);
    await codedError(() => joinBatch(head, Uint8Array.from(plain)), "BAD_FORMAT");
    await codedError(() => splitBatch(batch.bundle([1])), "BAD_FORMAT");
  });

  test("cannot grow beyond what a batch may have", async () => {
    const entries = Array.from({ length: 128 }, (_, index) => register(`k ${index}`));
    const { head } = splitBatch(makeBatch({ writer: alice, network, entries }).bundle());
    const large = 200_000;
    const first = [0, ...varint(large), ...new Uint8Array(large)];
    const more = Array.from({ length: 127 }, (_, index) => [...varint(large), 1, index + 1]).flat();
    await codedError(() => joinBatch(head, Uint8Array.from([...first, ...more])), "BAD_FORMAT");
  });
});

function varint(value: number): number[] {
  return value < 128 ? [value] : [(value % 128) | 0x80, ...varint(Math.floor(value / 128))];
}

describe("gossip that waits for the store", () => {
  /** Returns the results of batches that all arrive in one turn of the event loop. */
  async function burst(node: TestNode, count: number, entries: number, value: string) {
    const stamp = stampOf(node.clock.wallMs());
    const messages = Array.from({ length: count }, (_, at) => {
      const keys = Array.from({ length: entries }, (_key, index) => `${at} ${index}`);
      const batch = { writer: testWriter(`writer ${at}`), network, stamp };
      return makeBatch({ ...batch, entries: keys.map((key) => register(key, value)) }).bundle();
    });
    const peer = peerOf(node, "peer", () => []);
    return await Promise.all(messages.map((each) => tell(node, encodeBundleMessage(each)!, peer)));
  }

  test("is applied in transactions of a mebibyte", async () => {
    const a = startNode("a");
    const apply = vi.spyOn(a.state, "apply");
    await burst(a, 40, 1, "v".repeat(60_000));
    await until(() => a.state.valueCount("default") === 40);
    expect(apply.mock.calls.map(([bundles]) => bundles.length)).toEqual([16, 16, 8]);
  });

  test("is limited by its decoded size, however small its entries are", async () => {
    const results = await burst(startNode("a"), 500, 128, "");
    expect(results[400]).toBe("accept");
    expect(results.at(-1)).toBe("ignore");
  });
});
