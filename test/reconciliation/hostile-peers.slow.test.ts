/** Peers that break the rules, or keep to them and give nothing: each costs a bounded amount, and mostly themselves. */
import { describe, expect, test as plain } from "vitest";
import { errorCodes } from "../../src/core/errors.ts";
import { limits } from "../../src/core/limits.ts";
import { encodeFrame } from "../../src/reconciliation/frames.ts";
import { syncLimits } from "../../src/reconciliation/limits.ts";
import { decodeMessage, MessageWriter } from "../../src/reconciliation/negentropy.ts";
import { endBound, startBound } from "../../src/state/storage/tables.ts";
import { frames } from "./arbitraries.ts";
import { epochMs } from "./memory-network.ts";
import { fc, test } from "./property.ts";
import { encodeBundle, encodeEntry, stampOf } from "./reference-replica.ts";
import { digest, others, ScriptedPeer } from "./scripted-peer.ts";

const [peer = "", other = ""] = others;
const minute = 60_000;

function id(byte: number): Uint8Array {
  return new Uint8Array(32).fill(byte);
}

function entry(key: string, ageMs = minute): Uint8Array {
  const value = new Uint8Array(8);
  return encodeEntry({ shard: "main", key, stamp: stampOf(epochMs - ageMs), value });
}

/** A machine with some entries, in a session that it opened and the peer greeted. */
function opened(theirs = digest(100)): ScriptedPeer {
  const scripted = new ScriptedPeer();
  for (let key = 0; key < 100; key++)
    scripted.replica.write("main", `k${key}`, stampOf(epochMs - key));
  scripted.up(peer);
  scripted.handle({ kind: "opened", session: 1 });
  scripted.hello(1, { main: theirs });
  return scripted;
}

/** A machine with some entries, in a session that the peer opened. */
function accepted(theirs = digest(100)): ScriptedPeer {
  const scripted = new ScriptedPeer();
  for (let key = 0; key < 100; key++)
    scripted.replica.write("main", `k${key}`, stampOf(epochMs - key));
  scripted.accept(-1, peer);
  scripted.hello(-1, { main: theirs });
  return scripted;
}

function listing(ids: readonly Uint8Array[]): Uint8Array {
  const message = new MessageWriter();
  message.ids(startBound, endBound, ids);
  return message.finish();
}

describe("faults are charged and end the session", () => {
  const garbage = Uint8Array.of(99, 1, 2, 3);
  const neg = { kind: "neg", shard: "main", hold: false, message: listing([]) } as const;
  const data = { kind: "data", parts: [entry("x")], more: false } as const;
  const end = {
    kind: "end",
    shard: "main",
    digest: digest(1),
    handled: 0,
    next: undefined,
  } as const;
  const want = { kind: "want", shard: "main", indexes: [1] } as const;

  plain("bytes that are no frame", () => {
    const scripted = accepted();
    scripted.handle({ kind: "frame", session: -1, bytes: garbage });
    expect([scripted.aborted(-1), scripted.penalty()]).toEqual(["BAD_FORMAT", "BAD_FORMAT"]);
  });

  plain.each([neg, data, end, want])("a session that begins with $kind", (frame) => {
    const scripted = new ScriptedPeer();
    scripted.accept(-1, peer);
    scripted.frame(-1, frame);
    expect([scripted.aborted(-1), scripted.penalty()]).toEqual(["REFUSED", "REFUSED"]);
  });

  plain.each([data, end, want])("to a responder, $kind that answers nothing", (frame) => {
    const scripted = accepted();
    scripted.frame(-1, frame);
    expect([scripted.aborted(-1), scripted.penalty()]).toEqual(["REFUSED", "REFUSED"]);
  });

  plain.each([data, end, want])("to an initiator that awaits a response, $kind", (frame) => {
    const scripted = opened();
    expect(scripted.lastSent(1).kind).toBe("neg");
    scripted.frame(1, frame);
    expect([scripted.aborted(1), scripted.penalty()]).toEqual(["REFUSED", "REFUSED"]);
  });

  plain("a message with ranges out of order", () => {
    const scripted = opened();
    scripted.frame(1, { ...neg, message: Uint8Array.of(0x61, 5, 0, 0, 1, 0, 0) });
    expect([scripted.aborted(1), scripted.penalty()]).toEqual(["BAD_FORMAT", "BAD_FORMAT"]);
  });

  plain("wanting an id that was not listed", () => {
    const scripted = accepted();
    scripted.frame(-1, neg);
    expect(scripted.lastSent(-1).kind).toBe("neg");
    scripted.frame(-1, { ...want, indexes: [1_000] });
    expect([scripted.aborted(-1), scripted.penalty()]).toEqual(["REFUSED", "REFUSED"]);
  });

  plain("a bundle that is invalid for everybody", () => {
    const scripted = accepted();
    scripted.frame(-1, neg);
    scripted.frame(-1, { kind: "data", parts: [new Uint8Array(40)], more: false });
    expect([scripted.aborted(-1), scripted.penalty()]).toEqual(["BAD_FORMAT", "BAD_FORMAT"]);
  });

  plain("pushing where another session brings the same", () => {
    const scripted = accepted();
    scripted.frame(-1, neg);
    scripted.accept(-2, other);
    scripted.hello(-2, { main: digest(100) });
    scripted.frame(-2, neg);
    expect(scripted.lastSent(-2)).toMatchObject({ kind: "neg", hold: true });
    scripted.frame(-2, { kind: "data", parts: [encodeBundle([entry("x")])], more: false });
    expect(scripted.aborted(-2)).toBe("REFUSED");
  });

  plain("a bundle without end", () => {
    const scripted = accepted();
    scripted.frame(-1, neg);
    const part = new Uint8Array(limits.syncFrameBytesMax - 16);
    for (let sent = 0; sent <= limits.syncBundleBytesMax; sent += part.length) {
      expect(scripted.aborted(-1)).toBe(undefined);
      scripted.frame(-1, { kind: "data", parts: [part], more: true });
    }
    expect([scripted.aborted(-1), scripted.penalty()]).toEqual(["TOO_LARGE", "TOO_LARGE"]);
  });

  plain("more data than a window holds", () => {
    const scripted = accepted();
    scripted.frame(-1, neg);
    const bundle = encodeBundle([entry("x")]);
    const parts = Array.from({ length: 64 }, () => bundle);
    let count = 0;
    while (scripted.aborted(-1) === undefined && count++ < 10_000) {
      scripted.frame(-1, { kind: "data", parts, more: false });
    }
    expect(scripted.aborted(-1)).toBe("REFUSED");
    const most = syncLimits.syncWindowBytes + limits.syncBundleBytesMax;
    expect(count * 64 * bundle.length).toBeLessThan(most + 65 * bundle.length);
  });

  plain("a stream that does not move", () => {
    const scripted = opened(digest(5_000));
    const stream = scripted.lastSent(1);
    if (stream.kind !== "stream") throw new Error(`expected a stream, got ${stream.kind}`);
    scripted.frame(1, { kind: "data", parts: [encodeBundle([entry("x")])], more: false });
    scripted.frame(1, { ...end, next: stream.from });
    expect([scripted.aborted(1), scripted.penalty()]).toEqual(["REFUSED", "REFUSED"]);
  });
});

describe("peers that give nothing", () => {
  plain("one that never answers is cut off, and tried ever more rarely", () => {
    const scripted = new ScriptedPeer();
    scripted.up(peer);
    for (let second = 0; second < 1_800; second++) {
      scripted.pass(1_000);
      const { session = 0 } = scripted.seen("open").at(-1) ?? {};
      if (scripted.sent(session).length === 0) scripted.handle({ kind: "opened", session });
    }
    const tries = scripted.seen("open").length;
    expect(tries).toBeGreaterThan(5);
    expect(tries).toBeLessThan(20);
    expect(scripted.seen("abort").every(({ code }) => code === "TIMEOUT")).toBe(true);
    expect(scripted.seen("penalize")).toEqual([]);
  });

  plain("one that answers every message with other fingerprints is left after some rounds", () => {
    const scripted = opened();
    let byte = 0;
    for (;;) {
      const frame = scripted.lastSent(1);
      if (frame.kind !== "neg") break;
      const message = new MessageWriter();
      for (const { from, to, mode } of decodeMessage(frame.message)) {
        if (mode !== "skip") message.fingerprint(from, to, new Uint8Array(16).fill(++byte));
      }
      scripted.frame(1, { ...frame, message: message.finish() });
    }
    expect(scripted.lastSent(1)).toMatchObject({ kind: "close", reason: "different" });
    expect(scripted.sent(1).length).toBeLessThan(syncLimits.syncUnproductiveRoundsMax + 4);
    expect(scripted.seen("sessionEnded")[0]?.report.equal).toBe(false);
  });

  plain("one that announces ids and does not deliver is not asked for them again at once", () => {
    const scripted = opened();
    const end = { kind: "end", shard: "main", digest: digest(100), next: undefined } as const;
    const wanted: number[] = [];
    let session = 1;
    for (let round = 0; round < 3; round++) {
      const ids = [
        ...scripted.replica.items("main", startBound, endBound, 100).map((item) => item.id),
        id(9),
      ];
      scripted.frame(session, {
        kind: "neg",
        shard: "main",
        hold: false,
        message: listing(ids),
      });
      const frame = scripted.lastSent(session);
      wanted.push(frame.kind === "want" ? frame.indexes.length : 0);
      if (frame.kind === "want") scripted.frame(session, { ...end, handled: 1 });
      expect(scripted.lastSent(session)).toMatchObject({ kind: "close", reason: "different" });
      if (round === 1) scripted.pass(minute);
      const before = scripted.seen("open").length;
      while (scripted.seen("open").length === before) scripted.pass(1_000);
      session = scripted.seen("open").at(-1)!.session;
      scripted.handle({ kind: "opened", session });
      scripted.hello(session, { main: digest(100) });
    }
    expect(wanted).toEqual([1, 0, 1]);
    expect(scripted.sync.status().missingTwice).toBe(1);
  });

  plain("a slow one does not keep a shard to itself", () => {
    const scripted = opened();
    expect(scripted.lastSent(1).kind).toBe("neg");
    scripted.up(other);
    scripted.handle({ kind: "opened", session: 2 });
    scripted.hello(2, { main: digest(100, 8) });
    expect(scripted.lastSent(2).kind).toBe("hello");
    scripted.pass(3_000);
    expect(scripted.lastSent(2).kind).toBe("neg");
  });

  plain("one that opens streams and says nothing holds two, for ten seconds", () => {
    const scripted = new ScriptedPeer();
    for (let session = -1; session >= -5; session--) scripted.accept(session, peer);
    expect(scripted.seen("abort").map(({ session }) => session)).toEqual([-3, -4, -5]);
    scripted.pass(syncLimits.syncAnswerMs);
    expect(scripted.seen("abort").length).toBe(5);
    expect(scripted.sync.status()).toMatchObject({ sessions: 0, active: 0 });
  });

  plain("peers that answer after a second keep their sessions while others wait", () => {
    const scripted = new ScriptedPeer();
    for (const each of others) scripted.up(each);
    scripted.pass(1_200);
    const sessions = scripted.seen("open").length;
    expect(sessions).toBeGreaterThan(0);
    expect(sessions).toBeLessThan(others.length);
    expect(scripted.seen("abort")).toEqual([]);
  });

  plain("many silent peers do not keep others out, whoever opened the sessions", () => {
    const [last = "", ...silent] = others;
    const scripted = new ScriptedPeer();
    for (const each of silent) scripted.up(each);
    scripted.up(last);
    const waitMs = (reached: () => boolean): number => {
      const beganMs = scripted.nowMs;
      while (!reached() && scripted.nowMs < beganMs + 5 * minute) scripted.pass(100);
      return scripted.nowMs - beganMs;
    };
    const isOpened = (): boolean => scripted.seen("open").some(({ peer: to }) => to === last);
    // four at a time, two seconds each
    expect(waitMs(isOpened)).toBeLessThan((silent.length / 4) * 2_300);
    // and these claim and fall silent, on every place that there is
    for (const [index, each] of silent.entries()) {
      scripted.accept(-1 - index, each);
      scripted.hello(-1 - index, { main: digest(7) });
    }
    scripted.pass(2_100);
    scripted.accept(-100, last);
    scripted.hello(-100, { main: digest(7) });
    expect(scripted.lastSent(-100).kind).toBe("hello");
    expect(scripted.sync.status().active).toBeLessThanOrEqual(syncLimits.syncSessionsMax);
    expect(scripted.seen("penalize")).toEqual([]);
  });

  plain("one that announces new roots without end gets few sessions", () => {
    const scripted = new ScriptedPeer();
    scripted.replica.write("main", "k", stampOf(epochMs));
    scripted.up(peer);
    scripted.handle({ kind: "failed", session: 1 });
    for (let second = 0; second < 600; second++) {
      const root = id(second % 256).subarray(0, 16);
      scripted.accept(-1 - second, peer);
      scripted.frame(-1 - second, { kind: "rootChanged", asOfMs: epochMs, root });
      scripted.pass(1_000);
      const { session = 0 } = scripted.seen("open").at(-1) ?? {};
      scripted.handle({ kind: "failed", session });
    }
    expect(scripted.seen("open").length).toBeLessThan(20);
  });
});

plain("a frame of many small entries is taken in slices", () => {
  const scripted = accepted();
  const taken: number[] = [];
  const ingest = scripted.replica.ingestAll.bind(scripted.replica);
  scripted.replica.ingestAll = (bundles, from, nowMs) => {
    const results = ingest(bundles, from, nowMs);
    taken.push(results.reduce((sum, { applied, known }) => sum + applied + known, 0));
    return results;
  };
  scripted.frame(-1, { kind: "neg", shard: "main", hold: false, message: listing([]) });
  const bundle = (at: number): Uint8Array =>
    encodeBundle(Array.from({ length: 100 }, (_, index) => entry(`${at} ${index}`)));
  for (const from of [0, 15]) {
    const parts = Array.from({ length: 15 }, (_, at) => bundle(from + at));
    const bytes = encodeFrame({ kind: "data", parts, more: false });
    expect(bytes.length).toBeLessThan(limits.syncFrameBytesMax);
    scripted.handle({ kind: "frame", session: -1, bytes });
  }
  expect(taken.length).toBeLessThan(2);
  scripted.pass(0);
  expect(taken.reduce((sum, count) => sum + count, 0)).toBe(3_000);
  expect(Math.max(...taken)).toBeLessThanOrEqual(1_024);
});

plain("many that announce new roots without end get few sessions in all", () => {
  const scripted = new ScriptedPeer();
  let session = -1;
  for (const each of others) {
    scripted.up(each);
    scripted.accept(session, each);
    scripted.hello(session);
    scripted.handle({ kind: "closed", session });
    session--;
  }
  const answerOpened = (): void => {
    for (const { session: ours } of scripted.seen("open")) {
      if (scripted.sent(ours).length > 0) continue;
      scripted.handle({ kind: "opened", session: ours });
      scripted.hello(ours);
    }
  };
  for (let round = 0; round < 10; round++) {
    answerOpened();
    scripted.pass(100);
  }
  const before = scripted.seen("open").length;
  for (let second = 0; second < 30; second++) {
    for (const [index, each] of others.entries()) {
      scripted.accept(session, each);
      scripted.frame(session--, {
        kind: "rootChanged",
        asOfMs: epochMs,
        root: id(second * 30 + index).subarray(0, 16),
      });
    }
    for (let round = 0; round < 10; round++) {
      answerOpened();
      scripted.pass(100);
    }
  }
  const opens = scripted.seen("open").length - before;
  expect(opens).toBeGreaterThan(8);
  expect(opens).toBeLessThan(20);
});

const known = new Set(Object.keys(errorCodes));

test(
  [fc.array(frames, { maxLength: 12 }), fc.boolean(), fc.integer({ min: 0, max: 2_000 })],
  "no sequence of frames does more than end its session",
  { numRuns: 300 },
  (sequence, ours, pauseMs) => {
    const scripted = ours ? opened() : accepted();
    const session = ours ? 1 : -1;
    for (const frame of sequence) {
      scripted.frame(session, frame);
      scripted.pass(pauseMs);
    }
    scripted.pass(2 * minute);
    const ended = scripted.seen("sessionEnded").map(({ report }) => report.session);
    expect(ended).toContain(session);
    expect(scripted.seen("abort").every(({ code }) => known.has(code) && code !== "INTERNAL")).toBe(
      true,
    );
  },
);
