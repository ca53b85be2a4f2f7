/** Which peer is asked for which announced body, and what becomes of those who do not give it. */
import { describe, expect, test } from "vitest";
import { bytesKey } from "../../src/core/codec.ts";
import { sha256 } from "../../src/core/identity.ts";
import { limits } from "../../src/core/limits.ts";
import type { PeerId } from "../../src/core/ports.ts";
import { gossipLimits } from "../../src/gossip/limits.ts";
import {
  decodeBodyRequest,
  decodeBodyResponse,
  encodeBodyResponse,
} from "../../src/gossip/messages.ts";
import { type BodyRequestEffect, BodyRequests } from "../../src/gossip/body-requests.ts";
import { MessageCache } from "../../src/gossip/message-cache.ts";
import { codedError } from "../support/coded-error.ts";

function bodyOf(index: number, size = 100): Uint8Array {
  const body = new Uint8Array(size).fill(index);
  new DataView(body.buffer).setUint32(0, index);
  return body;
}

/** A machine, what it did, and whom it may ask for a body. */
class Harness {
  readonly effects: BodyRequestEffect[] = [];
  readonly requests = new BodyRequests(
    (effect) => this.effects.push(effect),
    () => this.roundTripMs,
  );
  nowMs = 1_000;
  roundTripMs = 0;

  want(body: Uint8Array, sources: readonly PeerId[], from = sources[0]!): boolean {
    const hash = sha256(body);
    const wanted = { hash, size: body.length, from, sources: () => sources };
    return this.requests.request(wanted, this.nowMs);
  }

  answer(peer: PeerId, body: Uint8Array | undefined): void {
    for (const frame of encodeBodyResponse(body)) this.requests.onFrame(peer, frame, this.nowMs);
  }

  /** Lets time pass as a timer would. */
  pass(ms: number): void {
    const endMs = this.nowMs + ms;
    for (;;) {
      const nextMs = this.requests.tick(this.nowMs);
      if (nextMs > endMs) break;
      this.nowMs = Math.max(nextMs, this.nowMs + 1);
    }
    this.nowMs = endMs;
  }

  seen<K extends BodyRequestEffect["kind"]>(kind: K): Extract<BodyRequestEffect, { kind: K }>[] {
    return this.effects.filter(
      (effect): effect is Extract<BodyRequestEffect, { kind: K }> => effect.kind === kind,
    );
  }

  get asked(): PeerId[] {
    return this.seen("request").map(({ peer }) => peer);
  }
}

describe("a body", () => {
  test("is asked for once, of the first that announced it, and is done when it is there", () => {
    const harness = new Harness();
    const body = bodyOf(1, 200_000);
    expect(harness.want(body, ["a", "b", "c"])).toBe(true);
    expect(harness.want(body, ["a", "b", "c"])).toBe(false);
    harness.pass(500);
    harness.answer("a", body);
    expect(harness.asked).toEqual(["a"]);
    const [done] = harness.seen("done");
    expect(done?.key).toBe(bytesKey(sha256(body)));
    expect(sha256(done?.body ?? new Uint8Array(0))).toEqual(sha256(body));
    expect(harness.requests.size).toBe(0);
  });

  test("is asked of the next within a second of silence, and the silent one rests", () => {
    const harness = new Harness();
    const body = bodyOf(1);
    harness.want(body, ["a", "b"]);
    harness.pass(gossipLimits.bodyResponseMs - 1);
    expect(harness.asked).toEqual(["a"]);
    harness.pass(10);
    expect(harness.asked).toEqual(["a", "b"]);
    expect(harness.seen("reset").map(({ peer }) => peer)).toEqual(["a"]);
    harness.answer("b", body);
    harness.want(bodyOf(2), ["a", "b"]);
    expect(harness.asked.at(-1)).toBe("b");
    harness.pass(gossipLimits.bodyRequestBackoffMs);
    harness.want(bodyOf(3), ["a", "b"]);
    expect(harness.asked.at(-1)).toBe("a");
  });

  test("is awaited from a distant peer, whose first packets need several round trips", () => {
    const harness = new Harness();
    harness.roundTripMs = 1_000;
    const body = bodyOf(1, 30_000);
    harness.want(body, ["a"]);
    harness.pass(3_000);
    harness.answer("a", body);
    expect(harness.seen("done")).toMatchObject([{ key: bytesKey(sha256(body)) }]);
    expect(harness.seen("done")[0]?.body).toBeDefined();
    expect(harness.seen("reset")).toEqual([]);
  });

  test("is asked of a peer that announces it only later", () => {
    const harness = new Harness();
    const sources = ["a"];
    harness.want(bodyOf(1), sources);
    harness.answer("a", undefined);
    sources.push("b");
    harness.pass(100);
    expect(harness.asked).toEqual(["a", "b"]);
  });

  test("that no peer sends is given up in time", () => {
    const harness = new Harness();
    harness.want(bodyOf(1), ["a", "b"]);
    harness.answer("a", undefined);
    harness.answer("b", undefined);
    harness.pass(gossipLimits.bodyResponseMs + 10);
    expect(harness.seen("done")).toMatchObject([{ body: undefined }]);
    expect(harness.seen("penalize")).toEqual([]);
  });

  test("that trickles is given up by its deadline", () => {
    const harness = new Harness();
    const size = 4 * limits.syncFrameBytesMax;
    harness.want(bodyOf(1, size), ["a"]);
    const [first] = encodeBodyResponse(bodyOf(1, size));
    harness.requests.onFrame("a", first!, harness.nowMs);
    harness.pass(gossipLimits.bodyRequestMsMax + size / 256 + 10);
    expect(harness.seen("done")).toMatchObject([{ body: undefined }]);
    expect(harness.seen("reset").length).toBe(1);
  });

  test("of a peer whose stream broke is asked of the next at once", () => {
    const harness = new Harness();
    harness.want(bodyOf(1), ["a", "b"]);
    harness.requests.onStreamLost("a", harness.nowMs);
    expect(harness.asked).toEqual(["a", "b"]);
  });
});

describe("charged are", () => {
  test("another body than was asked for", () => {
    const harness = new Harness();
    harness.want(bodyOf(1), ["a", "b"]);
    harness.answer("a", bodyOf(2));
    expect(harness.seen("penalize")).toMatchObject([{ peer: "a", error: { code: "BAD_FORMAT" } }]);
    expect(harness.asked).toEqual(["a", "b"]);
    expect(harness.seen("done")).toEqual([]);
  });

  test("more bytes than were announced, before they are kept", () => {
    const harness = new Harness();
    harness.want(bodyOf(1, 100), ["a"]);
    harness.answer("a", bodyOf(1, 101));
    expect(harness.seen("penalize")).toMatchObject([{ peer: "a", error: { code: "TOO_LARGE" } }]);
  });

  test("responses without a request, and malformed ones", () => {
    const harness = new Harness();
    harness.answer("a", bodyOf(1));
    harness.requests.onFrame("b", Uint8Array.of(9), harness.nowMs);
    harness.requests.onFrame("c", new Uint8Array(0), harness.nowMs);
    const codes = harness.seen("penalize").map(({ peer, error }) => `${peer} ${error.code}`);
    expect(codes).toEqual(["a REFUSED", "b BAD_FORMAT", "c BAD_FORMAT"]);
    expect(harness.seen("reset").length).toBe(3);
  });
});

describe("room", () => {
  test("is bounded by number, by bytes, and by who announced", () => {
    const harness = new Harness();
    let index = 0;
    while (harness.want(bodyOf(index), ["a"])) index++;
    expect(index).toBe(gossipLimits.bodyRequestsPerPeerMax);
    while (harness.want(bodyOf(index, 1 << 20), ["b"])) index++;
    expect(index - gossipLimits.bodyRequestsPerPeerMax).toBe(
      gossipLimits.bodyRequestsPerPeerBytesMax >> 20,
    );
    for (let peer = 0; peer < 1_000; peer++) harness.want(bodyOf(++index, 1_000), [`p${peer}`]);
    expect(harness.requests.size).toBe(gossipLimits.bodyRequestsMax);
    harness.pass(60_000);
    expect(harness.requests.size).toBe(0);
    expect(harness.want(bodyOf(++index), ["c"])).toBe(true);
  });

  test("on the way is bounded to one peer and to all; what waits follows as answers come", () => {
    const harness = new Harness();
    for (let index = 0; index < 20; index++) harness.want(bodyOf(index), ["a"]);
    expect(harness.asked.length).toBe(gossipLimits.bodyRequestsActivePerPeerMax);
    for (let peer = 0; peer < 50; peer++) harness.want(bodyOf(100 + peer), [`p${peer}`]);
    expect(harness.asked.length).toBe(gossipLimits.bodyRequestsActiveMax);
    harness.answer("a", bodyOf(0));
    expect(harness.asked.length).toBe(gossipLimits.bodyRequestsActiveMax + 1);
  });
});

describe("a kept body", () => {
  test("is given to each peer once, for a while", () => {
    const bodies = new MessageCache();
    bodies.put("x", bodyOf(1), 0);
    const given = (peer: PeerId, nowMs: number): boolean =>
      bodies.takeFor(peer, "x", nowMs) !== undefined;
    expect([given("a", 1), given("a", 2), given("b", 3)]).toEqual([true, false, true]);
    expect(given("c", gossipLimits.messageCacheMs)).toBe(false);
    expect(bodies.bytes).toBe(0);
  });

  test("makes room for later ones", () => {
    const bodies = new MessageCache();
    for (let index = 0; index < 20; index++) bodies.put(`${index}`, bodyOf(index, 1 << 20), 0);
    expect(bodies.bytes).toBe(gossipLimits.messageCacheBytesMax);
    expect(bodies.takeFor("a", "0", 1)).toBe(undefined);
    expect(bodies.takeFor("a", "19", 1)).toBeDefined();
    for (let index = 0; index < gossipLimits.messageCacheMax + 9; index++)
      bodies.put(`s${index}`, bodyOf(1), 1);
    expect(bodies.bytes).toBe(gossipLimits.messageCacheMax * 100);
  });
});

test("frames are read as they are written, and others refused", async () => {
  for (const size of [1, limits.syncFrameBytesMax - 1, limits.syncFrameBytesMax, 200_000]) {
    const frames = encodeBodyResponse(bodyOf(1, Math.max(4, size)));
    expect(frames.every(({ length }) => length <= limits.syncFrameBytesMax)).toBe(true);
    const read = frames.map(decodeBodyResponse);
    expect(read.map((answer) => answer.kind === "chunk" && answer.isLast)).toEqual(
      frames.map((_, index) => index === frames.length - 1),
    );
  }
  expect(decodeBodyResponse(Uint8Array.of(0))).toEqual({ kind: "unavailable" });
  for (const bad of [[], [0, 1], [1, 5], [3]]) {
    await codedError(() => decodeBodyResponse(Uint8Array.from(bad)), "BAD_FORMAT");
  }
  await codedError(() => decodeBodyRequest(new Uint8Array(31)), "BAD_FORMAT");
});
