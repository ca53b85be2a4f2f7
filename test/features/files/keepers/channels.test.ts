/** Calls between two members, in virtual time over a link of limited speed. */
import { expect, test } from "vitest";
import { Prng } from "../../../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../../../sim/engine/virtual-clock.ts";
import { badFormat, BinaryWriter } from "../../../../src/core/codec.ts";
import { CoterieError } from "../../../../src/core/errors.ts";
import type { BulkChannel, BulkHandler, MemberCalls } from "../../../../src/core/ports.ts";
import { ByteRateLimiter } from "../../../../src/core/token-bucket.ts";
import {
  type ChannelsDeps,
  keeperChannels,
} from "../../../../src/features/files/keepers/channels.ts";
import { keeperLimits } from "../../../../src/features/files/keepers/limits.ts";
import { encodeRequest } from "../../../../src/features/files/keepers/protocol.ts";
import { callLimits } from "../../../../src/features/framework/member-calls.ts";
import { Wire } from "../../../support/channel-wire.ts";
import { codedError } from "../../../support/coded-error.ts";

const KiB = 1024;
const MiB = 1024 * KiB;
const scope = "11".repeat(32);
const never = new AbortController().signal;
const ok = Uint8Array.of(0);
const state = encodeRequest(scope, { kind: "state", beginsRound: false });
const put = (length: number): Uint8Array =>
  encodeRequest(scope, { kind: "put", isForCheckpoint: false, bytes: new Uint8Array(length) });
const get = (length: number): Uint8Array =>
  encodeRequest(scope, { kind: "get", object: scope, ranges: [{ offset: 0, length }] });

/** Bytes per second. */
type Rates = Partial<
  Record<"link" | "annUpload" | "annDownload" | "vpsUpload" | "vpsDownload", number>
>;

function pair(handler: MemberCalls["call"], rates: Rates = {}, isWriter = true) {
  const time = new VirtualTime(new Prng(1));
  const clock = new ProcessClock(time, () => time.nowMs);
  const wire = new Wire(clock, rates.link);
  const [warnings, penalized]: [unknown[], string[]] = [[], []];
  let served: BulkHandler | undefined;
  const bulk = {
    open: async (): Promise<BulkChannel> => {
      const [near, far] = wire.connect();
      served!.handle(far!);
      return near!;
    },
    on: (_purpose: string, given: BulkHandler) => {
      served = given;
      return () => (served = undefined);
    },
  };
  const limiter = (all?: number) => new ByteRateLimiter(clock, () => ({ all, perPeer: undefined }));
  const member = (upload?: number, download?: number) =>
    keeperChannels({
      clock,
      log: { warn: (_message: string, fields: unknown) => warnings.push(fields) },
      net: { bulk },
      node: { penalize: (peer: string) => penalized.push(peer) },
      rateLimiters: { upload: limiter(upload), download: limiter(download) },
      isWriter: () => isWriter,
    } as unknown as ChannelsDeps);
  const ann = member(rates.annUpload, rates.annDownload);
  const startKeeper = () => member(rates.vpsUpload, rates.vpsDownload).serve(handler);
  const stopKeeper = startKeeper();
  const pass = (ms: number): Promise<void> => time.runUntil(time.nowMs + ms);
  const finish = async <T>(work: Promise<T>): Promise<T> => {
    let isOver = false;
    void Promise.allSettled([work]).then(() => (isOver = true));
    await new Promise(setImmediate);
    await time.runUntil(time.nowMs + 36_000_000, () => isOver);
    expect(isOver, "the call has ended").toBe(true);
    return work;
  };
  const call = (request: Uint8Array, signal = never) => ann.call("vps", request, signal);
  return { bulk, call, clock, finish, pass, penalized, startKeeper, stopKeeper, warnings, wire };
}

const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index));

test.for([
  ["put", "link"],
  ["put", "annUpload"],
  ["put", "vpsDownload"],
  ["get", "link"],
  ["get", "vpsUpload"],
  ["get", "annDownload"],
] as const)("four calls to %s a pack succeed with %s at 4 KiB/s", async ([kind, slowest]) => {
  const [request, response] = kind === "put" ? [put(MiB), ok] : [get(MiB), new Uint8Array(MiB)];
  const lengths: number[] = [];
  const { call, clock, finish } = pair(
    async (_peer, { length }) => (lengths.push(length), response),
    {
      [slowest]: 4 * KiB,
    },
  );
  const answers = await finish(Promise.all(times(4, () => call(request))));
  expect(answers.map(({ length }) => length)).toEqual(times(4, () => response.length));
  expect(lengths).toEqual(times(4, () => request.length));
  expect(clock.monotonicMs() / 1_000).toBeCloseTo(1_024, -1);
});

test("a call fails two minutes after its last byte has moved, and leaves no timer", async () => {
  const { call, clock, finish, pass, wire } = pair(async () => ok, { link: KiB });
  const failed = call(put(MiB)).then(
    () => undefined,
    () => clock.monotonicMs(),
  );
  await new Promise(setImmediate);
  await pass(300_000);
  wire.isCut = true;
  const quietMs = (await finish(failed))! - 300_000;
  expect(quietMs).toBeGreaterThanOrEqual(keeperLimits.stalledMs);
  expect(quietMs).toBeLessThanOrEqual(keeperLimits.stalledMs + 60_000);
  await pass(MiB);
  expect([wire.open.size, clock.pending]).toEqual([0, 0]);
});

test("a keeper that never answers fails the call", async () => {
  const { call, finish, wire } = pair(() => new Promise(() => undefined));
  await expect(finish(call(state))).rejects.toBeInstanceOf(CoterieError);
  expect(wire.open.size).toBe(0);
});

test("a channel serves the next call, and closes when none comes", async () => {
  const { call, clock, finish, pass, wire } = pair(async () => ok);
  for (let count = 0; count < 100; count++) {
    await finish(call(state));
    await pass(callLimits.idleMs - 1);
  }
  expect([wire.opened, wire.open.size]).toEqual([1, 1]);
  await pass(2);
  expect([wire.open.size, clock.pending]).toEqual([0, 0]);
});

test("a call succeeds after the keeper has restarted under an idle channel", async () => {
  const { call, finish, startKeeper, stopKeeper, wire } = pair(async () => ok);
  await finish(call(state));
  stopKeeper();
  startKeeper();
  expect(await finish(call(state))).toEqual(ok);
  expect(wire.opened).toBe(2);
});

test("the answer to a cancelled call does not reach the next one", async () => {
  const { call, clock, finish } = pair(async (_peer, request) => {
    await clock.sleep(1_000);
    return request.subarray(0, 1);
  });
  const cancel = new AbortController();
  clock.after(500, () => cancel.abort(new CoterieError("ABORTED", "cancelled")));
  await codedError(() => finish(call(state, cancel.signal)), "ABORTED");
  expect(await finish(call(put(1)))).toEqual(put(1).subarray(0, 1));
});

test("many calls at once share eight channels, and each gets its own answer", async () => {
  const { call, clock, finish, wire } = pair(async (_peer, { length }) => {
    await clock.sleep(length % 7);
    return new BinaryWriter().u32(length).finish();
  });
  const requests = times(200, (index) => put(index * 500));
  expect(await finish(Promise.all(requests.map((request) => call(request))))).toEqual(
    requests.map(({ length }) => new BinaryWriter().u32(length).finish()),
  );
  expect(wire.opened).toBe(keeperLimits.callsPerPeerMax);
});

test("a member that hangs up and asks again gets no more work done at once", async () => {
  let begun = 0;
  const { call, clock, finish } = pair(() => (begun++, clock.sleep(60_000).then(() => ok)));
  for (let count = 0; count < 30; count++) {
    const cancel = new AbortController();
    clock.after(100, () => cancel.abort(new CoterieError("ABORTED", "cancelled")));
    await codedError(() => finish(call(state, cancel.signal)), "ABORTED");
  }
  expect(begun).toBe(keeperLimits.callsPerPeerMax);
  expect(await finish(call(state))).toEqual(ok);
});

test.for([
  ["a member that may not write", false, keeperLimits.smallMessageBytesMax],
  ["a writer", true, keeperLimits.messageBytesMax],
] as const)("%s is cut off once it announces too much", async ([, isWriter, bytesMax]) => {
  const { bulk, pass, wire } = pair(async () => ok, {}, isWriter);
  const isAccepted = async (length: number): Promise<boolean> => {
    const channel = await bulk.open();
    await channel.write(new BinaryWriter().u32(length).finish());
    await pass(1_000);
    return wire.open.has(channel);
  };
  const before = process.memoryUsage().arrayBuffers;
  expect(await isAccepted(bytesMax)).toBe(true);
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(8 * MiB);
  expect(await isAccepted(bytesMax + 1)).toBe(false);
});

test.for([
  ["state", state, MiB],
  ["put", put(1), KiB],
  ["get", get(MiB), MiB + KiB],
  ["changed", encodeRequest(scope, { kind: "changed" }), KiB],
] as const)("a caller refuses more than %s can yield", async ([, request, length]) => {
  const { call, finish } = pair(async () => new Uint8Array(length));
  await codedError(() => finish(call(request)), "TOO_LARGE");
});

test("a keeper logs its own failure, and penalizes only a malformed request", async () => {
  const { call, finish, penalized, warnings } = pair(async (_peer, { length }) => {
    if (length === state.length) badFormat("nonsense");
    throw new Error("the disk is gone");
  });
  await codedError(() => finish(call(put(9))), "UNREACHABLE");
  expect([warnings, penalized]).toEqual([[{ peer: "ann", reason: "the disk is gone" }], []]);
  await codedError(() => finish(call(state)), "UNREACHABLE");
  expect([warnings.length, penalized]).toEqual([1, ["ann"]]);
});
