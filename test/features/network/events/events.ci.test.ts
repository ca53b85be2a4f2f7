import { Compile } from "typebox/schema";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { BinaryWriter, encodeUtf8 } from "../../../../src/core/codec.ts";
import {
  encodeUserEvent,
  eventsTopic,
  type UserEvent,
} from "../../../../src/features/network/events/event.ts";
import { EventQueue } from "../../../../src/features/network/events/event-queue.ts";
import { eventLimits } from "../../../../src/features/network/events/limits.ts";
import { UserEvents } from "../../../../src/features/network/events/user-events.ts";
import { EventMessage } from "../../../../src/features/network/events/routes.ts";
import { hookLimits } from "../../../../src/features/programs/hooks/limits.ts";
import { testWriter } from "../../../../harness/state.ts";
import { type Fixture, startFixture } from "../../../support/api-server.ts";
import { network, startNode, type TestNode, until } from "../../../support/test-node.ts";
import { seededRandom } from "../../../../harness/seeded-random.ts";
import { slowTest } from "../../../../harness/suite.ts";

const stranger = testWriter("stranger").identity.peer;

/** All are members but the stranger. */
function startEvents(node: TestNode): UserEvents {
  const random = seededRandom(1);
  const keys = { id: network, name: "home", secret: network, epoch: 1 };
  const admission = {
    roster: {
      isMember: (peer: string) => peer !== stranger,
      isUntrusted: () => false,
      standingOf: () => undefined,
    },
  };
  return new UserEvents({ ...node, random, network: keys, admission });
}

/** An event in the name of a writer, different for each salt. */
function eventBy(name: string, sentAtMs: number, salt = 0): Uint8Array {
  const event = { topic: "t", data: new Uint8Array(3), sentAtMs };
  const saltBytes = new BinaryWriter().u64(BigInt(salt)).finish();
  return encodeUserEvent(event, network, testWriter(name).identity, saltBytes);
}

/** Subscribes at once, unlike a generator that was not asked for anything yet. */
function received(events: UserEvents, topic: string, signal: AbortSignal): UserEvent[] {
  const all: UserEvent[] = [];
  void (async () => {
    for await (const page of events.subscribe(topic, signal)) all.push(...page);
  })().catch(() => undefined);
  return all;
}

describe("events", () => {
  test("reach the subscribers of their topic on all nodes, and none that has unsubscribed", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    const [onA, onB] = [startEvents(a), startEvents(b)];
    const { signal } = new AbortController();
    const gone = new AbortController();
    const [atA, atB] = [received(onA, "t", signal), received(onB, "t", signal)];
    const [other, left] = [received(onB, "other", signal), received(onB, "t", gone.signal)];
    gone.abort();
    expect(await onA.publish("t", encodeUtf8("alone"))).toBe(0);
    a.net.connect(b.net);
    expect(await onA.publish("t", encodeUtf8("hello"))).toBe(1);
    await until(() => atA.length === 2 && atB.length === 1);
    const author = a.identity.peer;
    expect(atB).toMatchObject([{ topic: "t", author, data: encodeUtf8("hello") }]);
    expect(atA).toMatchObject([{ data: encodeUtf8("alone") }, { data: encodeUtf8("hello") }]);
    expect([other, left]).toEqual([[], []]);
  });

  test("that are malformed or late are dropped and counted", async () => {
    const a = startNode("a");
    const events = received(startEvents(a), "t", new AbortController().signal);
    const nowMs = a.clock.wallMs();
    const deliver = (data: Uint8Array) => a.net.deliver(eventsTopic(network), data, "alice");
    expect(deliver(eventBy("alice", nowMs).subarray(1))).toBe("reject");
    expect(deliver(eventBy("alice", nowMs - 61_000))).toBe("ignore");
    expect(deliver(eventBy("stranger", nowMs))).toBe("ignore");
    expect(deliver(eventBy("alice", nowMs))).toBe("accept");
    await until(() => events.length > 0);
    expect(events).toHaveLength(1);
    expect(a.metrics.read()).toMatchObject({ "events.reject": 1, "events.ignore": 1 });
  });

  slowTest(
    "over the limit of their author are dropped, and only the author is banned",
    async () => {
      const count = eventLimits.authorBurst + 1_000;
      const b = startNode("b");
      startEvents(b);
      const nowMs = b.clock.wallMs();
      // signed before: on a busy machine that takes so long that the rate would allow them all
      const events = Array.from({ length: count }, (_, salt) => eventBy("alice", nowMs, salt));
      const results = events.map((event) => b.net.deliver(eventsTopic(network), event, "any"));
      expect(results.indexOf("ignore")).toBeGreaterThanOrEqual(eventLimits.authorBurst);
      expect(b.metrics.read()["events.author_over_rate"]).toBeGreaterThan(0);
      expect(b.net.banned.size).toBe(0); // a relay is not to blame
      const { peer } = testWriter("alice").identity;
      for (let salt = 0; salt < 1_000; salt++) {
        void b.net.deliver(eventsTopic(network), eventBy("alice", nowMs, count + salt), peer);
      }
      expect([...b.net.banned.keys()]).toEqual([peer]);
    },
  );

  test.each([eventLimits.dataBytesMax, 0])(
    "of %i bytes fill a slow subscriber's queue by their memory, and it is told of the rest",
    async (bytes) => {
      const a = startNode("a");
      const events = startEvents(a);
      const queue = new EventQueue();
      events.listen("t", queue);
      const { queueBytesMax, queuedOverheadBytes } = eventLimits;
      const kept = Math.floor(queueBytesMax / (bytes + queuedOverheadBytes));
      const data = new Uint8Array(bytes);
      for (let count = 0; count < kept + 2; count++) await events.publish("t", data);
      const missed = queue.remove(Infinity).map(({ missedAfter }) => missedAfter);
      expect([missed.findIndex(Boolean), missed.at(-1)]).toEqual([kept - 1, 2]);
      expect(a.metrics.read()["events.slow_subscriber"]).toBe(2);
      expect(kept).toBeGreaterThan(hookLimits.batchMax);
      await events.publish("t", data);
      expect(queue.length).toBe(1);
    },
  );
});

describe("the API", () => {
  let fixture: Fixture;
  beforeAll(async () => {
    fixture = await startFixture();
  });
  afterAll(() => fixture.close());

  const publish = (topic: string, body: Uint8Array) => {
    const type = "application/octet-stream";
    return fixture.client.request("POST /v1/events/{topic}", { topic, type, body });
  };

  test.each([
    [Uint8Array.of(0, 255, 10), { dataBase64: "AP8K" }],
    [encodeUtf8("\ufeffn\u00e4 \0"), { data: "\ufeffn\u00e4 \0" }],
  ])("delivers %j byte for byte", async (data, expected) => {
    const topic = `room/${data.length} \u00e9`; // messages of the previous case may still be under way
    const stream = fixture.client.stream("GET /v1/events/{topic}", { topic });
    const next = stream[Symbol.asyncIterator]().next();
    let message: EventMessage | undefined;
    void next.then(({ value }) => (message = value));
    // the subscription begins some time after the request
    const isDelivered = () => publish(topic, data).then(() => message !== undefined);
    await expect.poll(isDelivered, { timeout: 10_000 }).toBe(true);
    expect(message).toMatchObject({ topic, ...expected });
    expect(Compile(EventMessage).Check(message)).toBe(true);
    await stream[Symbol.asyncIterator]().return?.();
  });

  test("refuses events and topics over the limit", async () => {
    expect(await publish("t", new Uint8Array(eventLimits.dataBytesMax))).toEqual({ peers: 0 });
    const large = publish("t", new Uint8Array(eventLimits.dataBytesMax + 1));
    await expect(large).rejects.toMatchObject({ code: "TOO_LARGE" });
    const long = publish("t".repeat(eventLimits.topicBytesMax + 1), new Uint8Array());
    await expect(long).rejects.toMatchObject({ code: "BAD_REQUEST" });
  });
});
