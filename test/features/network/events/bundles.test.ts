import { describe, expect, onTestFinished, test, vi } from "vitest";
import { testWriter } from "../../../../harness/state.ts";
import { BinaryWriter, encodeUtf8 } from "../../../../src/core/codec.ts";
import { bundleTopic, pack, unpack } from "../../../../src/features/network/events/bundle.ts";
import { EventQueue } from "../../../../src/features/network/events/event-queue.ts";
import {
  encodeUserEvent,
  eventsTopic,
  type UserEvent,
} from "../../../../src/features/network/events/event.ts";
import { eventLimits } from "../../../../src/features/network/events/limits.ts";
import { network, startNet, until } from "../../../support/test-node.ts";
import { knows, link, type Member, numbers, startMember, textsOf } from "./members.ts";

const alice = testWriter("alice").identity;
const large = (text: string): string => text.padEnd(eventLimits.dataBytesMax);

function setLimits(limits: Partial<Record<keyof typeof eventLimits, number>>): void {
  const before = { ...eventLimits };
  Object.assign(eventLimits, limits);
  onTestFinished(() => void Object.assign(eventLimits, before));
}

/** Publishes three events at once, and tells whether any of them shared a message. */
async function bundles(member: Member): Promise<boolean> {
  member.net.published.length = 0;
  await Promise.all(numbers(3).map((text) => member.publish(text)));
  await until(() => member.sent().flat().length === 3);
  return member.sent().length < 3;
}

describe("publishing", () => {
  test("sends a lone event at once, and those that follow closely together and in order", async () => {
    const [a, b] = [await startMember("a"), await startMember("b")];
    await link(a, b);
    for (const text of numbers(4)) await a.publish(text);
    expect([a.sent(), textsOf(a).length > 0]).toEqual([[["0"]], true]);
    await until(() => b.heard.length === 4);
    expect(b.heard).toEqual(a.heard);
    await a.clock.sleep(eventLimits.streamLingerMs);
    await a.publish("4");
    expect(a.sent()).toEqual([["0"], ["1", "2", "3"], ["4"]]);
  });

  test("sends a steady stream in bundles, no faster than the limit refills", async () => {
    const a = await startMember("a");
    for (const text of numbers(100)) await a.publish(text).then(() => a.clock.sleep(0.5));
    expect(a.sent().length).toBeLessThanOrEqual(2 + 50 / (1_000 / eventLimits.publishPerSecond));
    expect(a.sent()[1]!.length).toBeLessThanOrEqual(2 * eventLimits.lingerMs + 1);
  });

  test("sends a full bundle at once, whether it is full of events or of bytes", async () => {
    const a = await startMember("a");
    const { bundleEventsMax, dataBytesMax } = eventLimits;
    const half = "x".repeat(dataBytesMax / 2 - 8);
    const texts = [...numbers(1 + bundleEventsMax), half, half, "", large(""), ""];
    const startMs = a.clock.monotonicMs();
    for (const text of texts) await a.publish(text);
    expect(a.clock.monotonicMs()).toBe(startMs);
    expect(a.sent().map(({ length }) => length)).toEqual([1, bundleEventsMax, 2, 1, 1]);
  });

  test("waits above the limit instead of failing, and a small event does not pass a large one", async () => {
    setLimits({ publishBurst: 2 });
    const [a, b] = [await startMember("a"), await startMember("b")];
    await link(a, b);
    const texts = numbers(12).map((text, at) => (at % 2 === 0 ? large(text) : text));
    const startMs = a.clock.monotonicMs();
    await Promise.all(texts.map((text) => a.publish(text)));
    // The last one is accepted when the one before it leaves.
    expect(a.sent()).toHaveLength(11);
    expect(a.clock.monotonicMs() - startMs).toBeGreaterThan(8_000 / eventLimits.publishPerSecond);
    await until(() => b.heard.length === texts.length);
    expect(textsOf(b)).toEqual(texts);
  });

  test("withdraws an event whose call is aborted while it waits", async () => {
    setLimits({ publishBurst: 1 });
    const a = await startMember("a");
    const left = new AbortController();
    for (const text of ["0", large("1")]) await a.publish(text, left.signal);
    const [aborted, last] = [a.publish("2", left.signal), a.publish("3")];
    left.abort(new Error("gone"));
    await expect(aborted).rejects.toThrow("gone");
    await expect(a.publish("4", left.signal)).rejects.toThrow("gone");
    await last;
    await until(() => a.sent().length === 3);
    for (const texts of [a.sent().flat(), textsOf(a)])
      expect(texts).toEqual(["0", large("1"), "3"]);
  });

  test("sends what it has accepted at a stop, even above the limit, and refuses the rest", async () => {
    setLimits({ publishBurst: 1 });
    const a = await startMember("a");
    for (const text of numbers(3)) await a.publish(text);
    const waiting = a.publish(large("3"));
    await a.events.stop();
    for (const call of [waiting, a.publish("4")])
      await expect(call).rejects.toMatchObject({ code: "SHUTTING_DOWN" });
    expect(a.sent()).toEqual([["0"], ["1", "2"]]);
  });

  test("counts the peers of this moment, not those of the last message", async () => {
    const [a, b] = [await startMember("a"), await startMember("b")];
    await link(a, b);
    expect(await a.publish("0")).toBe(1);
    a.net.disconnect(b.net);
    expect([await a.publish("1"), a.sent()]).toEqual([0, [["0"]]]);
  });

  test("logs a message that cannot be sent, and goes on", async () => {
    const a = await startMember("a");
    vi.spyOn(a.node, "publish").mockRejectedValueOnce(new Error("broken"));
    for (const text of numbers(2)) await a.publish(text);
    await until(() => a.sent().length === 1);
    expect([a.sent(), a.metrics.read()["events.unsent"]]).toEqual([[["1"]], 1]);
  });
});

describe("a member on 0.9.0", () => {
  const startOld = (): Promise<Member> => startMember("old", { version: "0.9.0" });

  test("stops bundles even from behind a relay, until it has been silent for long", async () => {
    const [a, b, old] = [await startMember("a"), await startMember("b"), await startOld()];
    await link(a, b);
    expect(await bundles(a)).toBe(true);
    await link(b, old);
    await until(() => knows(a, old), 120_000);
    expect(await bundles(a)).toBe(false);
    b.net.disconnect(old.net);
    await until(() => !knows(a, old), 120_000);
    expect(await bundles(a)).toBe(false);
    await a.clock.sleep(eventLimits.silenceMs + 1);
    expect(await bundles(a)).toBe(true);
    a.net.connect(old.net);
    expect(await bundles(a)).toBe(false);
  });

  test("may only be paused each time that it fails, and would then read what was sent meanwhile", async () => {
    const [a, old] = [await startMember("a"), await startOld()];
    const fail = async (): Promise<void> => {
      await link(a, old);
      a.net.disconnect(old.net);
      await until(() => !knows(a, old), 120_000);
    };
    await fail();
    await fail();
    await a.clock.sleep(eventLimits.silenceMs - 1_000);
    expect(await bundles(a)).toBe(false);
    await a.clock.sleep(1_000);
    expect(await bundles(a)).toBe(true);
    await fail();
    expect(await bundles(a)).toBe(false);
  });

  test("is the only kind of member whose failure stops bundles", async () => {
    const [a, b] = [await startMember("a"), await startMember("b")];
    await link(a, b);
    a.net.disconnect(b.net);
    await until(() => !knows(a, b), 120_000);
    expect(await bundles(a)).toBe(true);
  });

  test("does not stop bundles once it has said that it goes offline, though its connection remains", async () => {
    const [a, old] = [await startMember("a"), await startOld()];
    await link(a, old);
    await old.node.membership.goOffline();
    await until(() => !knows(a, old));
    expect([a.members.isConnected(old.identity.peer), await bundles(a)]).toEqual([true, true]);
  });

  test("does not stop bundles if it is untrusted", async () => {
    const old = await startOld();
    const a = await startMember("a", { untrusted: [old.identity.peer] });
    await link(a, old);
    expect(await bundles(a)).toBe(true);
  });

  test("gets the events that were waiting for their bundle when it connected", async () => {
    const [a, old] = [await startMember("a"), await startOld()];
    for (const text of numbers(4)) await a.publish(text);
    a.net.connect(old.net);
    await until(() => old.heard.length === 3);
    // A single event has nothing to wait for.
    for (const text of ["4", "5"]) await a.publish(text);
    expect(a.sent()).toEqual(numbers(6).map((text) => [text]));
  });

  test("could be a member that has just been admitted elsewhere, until it has been silent for long", async () => {
    const a = await startMember("a");
    a.members.notifyChanged([alice.peer]);
    expect(await bundles(a)).toBe(false);
    await a.clock.sleep(eventLimits.silenceMs + 1);
    a.members.notifyChanged([alice.peer]);
    expect(await bundles(a)).toBe(true);
  });

  test("could be any neighbour whose metadata has not arrived, or is from before it was away", async () => {
    const [a, b] = [await startMember("a"), await startMember("b")];
    const silent = startNet("silent");
    a.net.connect(silent);
    await a.clock.sleep(eventLimits.silenceMs + 1);
    expect(await bundles(a)).toBe(false);
    a.net.disconnect(silent);
    await link(a, b);
    expect(await bundles(a)).toBe(true);
    await b.node.membership.goOffline();
    await until(() => !knows(a, b));
    a.net.disconnect(b.net);
    a.net.connect(b.net);
    expect(await bundles(a)).toBe(false);
  });
});

describe("a receiver", () => {
  const eventOf = (text: string, sentAtMs = 0): UserEvent => {
    return { topic: "t", author: alice.peer, sentAtMs, data: encodeUtf8(text) };
  };
  /** Hands it the message of Alice with that number, whose text is the number too. */
  function deliver(
    to: Member,
    number: number,
    given: Partial<UserEvent> & { run?: number; isLone?: true } = {},
  ) {
    const { run = 1, isLone } = given;
    const salt = new BinaryWriter()
      .u32(run)
      .u32(2 * number + (isLone ? 0 : 1))
      .finish();
    const event = { ...eventOf(`${number}`, to.clock.wallMs()), ...given };
    return to.net.deliver(
      eventsTopic(network),
      encodeUserEvent(event, network, alice, salt),
      alice.peer,
    );
  }
  /** With `!` before an event that follows a loss. */
  async function heardBy(member: Member): Promise<string> {
    await member.clock.sleep(1);
    return member.heard.map(({ data, afterLoss }) => `${afterLoss ? "!" : ""}${data}`).join(" ");
  }

  test("holds a message until the one that it has overtaken comes, or reports the loss", async () => {
    const a = await startMember("a");
    for (const number of [5, 7, 6, 9, 10]) void deliver(a, number);
    void deliver(a, 9, { data: encodeUtf8("again") });
    expect(await heardBy(a)).toBe("5 6 7");
    await a.clock.sleep(eventLimits.holdMs);
    void deliver(a, 8);
    expect(await heardBy(a)).toBe("5 6 7 !9 10");
    expect(a.metrics.read()).toMatchObject({ "events.gaps": 1, "events.late": 2 });
  });

  test("reports a loss at once if the author had paused since", async () => {
    const [a, b] = [await startMember("a"), await startMember("b")];
    await link(a, b);
    await a.publish("0");
    await until(() => b.heard.length === 1);
    a.net.disconnect(b.net);
    await a.publish("lost");
    await a.clock.sleep(eventLimits.holdMs + 10);
    await link(a, b);
    await a.publish("2");
    await until(() => b.heard.length === 2, eventLimits.holdMs / 2);
    expect(await heardBy(b)).toBe("0 !2");
  });

  test("reports a loss with the author's next event of the subscriber's topic", async () => {
    const a = await startMember("a");
    void deliver(a, 0);
    void deliver(a, 2, { topic: "other", isLone: true });
    await a.publish("own");
    for (const number of [3, 4]) void deliver(a, number);
    expect(await heardBy(a)).toBe("0 own !3 4");
  });

  test("holds only so many messages, and none past their author's restart or its own stop", async () => {
    setLimits({ heldMessagesMax: 2 });
    const a = await startMember("a");
    for (const number of [0, 2, 3, 4, 6]) void deliver(a, number);
    expect(await heardBy(a)).toBe("0 !2 3 4");
    for (const number of [0, 2]) void deliver(a, number, { run: 2 });
    expect(await heardBy(a)).toBe("0 !2 3 4 !6 0");
    await a.events.stop();
    expect(await heardBy(a)).toBe("0 !2 3 4 !6 0 !2");
  });

  test("ignores a bundle that is malformed or has too many events, and blames nobody", async () => {
    const a = await startMember("a");
    const { data: tooMany } = pack(
      numbers(eventLimits.bundleEventsMax + 1).map((text) => eventOf(text)),
    );
    for (const data of [tooMany, tooMany.subarray(0, 10)])
      expect(deliver(a, 0, { topic: bundleTopic, data })).toBe("ignore");
    expect([await heardBy(a), a.net.banned.size]).toEqual(["", 0]);
  });

  test("throttles and bans a member that floods it with bundles", async () => {
    setLimits({ authorBurst: 3 });
    const a = await startMember("a");
    const { topic, data } = pack([eventOf("x"), eventOf("y")]);
    for (let number = 0; number < 200 && a.net.banned.size === 0; number++)
      void deliver(a, number, { topic, data });
    expect([await heardBy(a), [...a.net.banned.keys()]]).toEqual(["x y x y x y", [alice.peer]]);
  });

  test("delivers no bundle of an untrusted member", async () => {
    const a = await startMember("a", { untrusted: [alice.peer] });
    const { topic, data } = pack([eventOf("x"), eventOf("y")]);
    expect([deliver(a, 0, { topic, data }), await heardBy(a)]).toEqual(["ignore", ""]);
  });

  test("queues an event without the rest of its bundle", async () => {
    const a = await startMember("a");
    const queue = new EventQueue();
    a.events.listen("t", queue);
    const { topic, data } = pack([eventOf("x"), { ...eventOf("y".repeat(9_000)), topic: "other" }]);
    void deliver(a, 0, { topic, data });
    expect(queue.remove(2).map((event) => event.data.buffer.byteLength)).toEqual([1]);
  });

  test("reads each event's own time from a bundle, unless the clock was set meanwhile", () => {
    const packed = pack([1_000, 1_002, 900, 99_000].map((atMs) => eventOf("x", atMs)));
    expect(packed.data.toHex()).toBe("000001740178000201740178000001740178ffff01740178");
    expect(unpack(packed).map(({ sentAtMs }) => sentAtMs)).toEqual([1_000, 1_002, 1_000, 66_535]);
  });
});
