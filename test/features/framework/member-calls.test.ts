/** The bytes and deadlines of calls, in virtual time. Calls with a link of their own are in keepers/channels.test.ts. */
import { expect, test } from "vitest";
import { Prng } from "../../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../../sim/engine/virtual-clock.ts";
import type { BulkChannel, BulkHandler, MemberCalls } from "../../../src/core/ports.ts";
import {
  type CallContext,
  callLimits,
  memberCalls,
} from "../../../src/features/framework/member-calls.ts";
import { Wire } from "../../support/channel-wire.ts";

const echo: MemberCalls["call"] = async (_peer, request) => request;

function pair(keepOpen: boolean, handler = echo) {
  const time = new VirtualTime(new Prng(1));
  const clock = new ProcessClock(time, () => time.nowMs);
  const wire = new Wire(clock, undefined);
  let served: BulkHandler;
  const bulk = {
    open: async (): Promise<BulkChannel> => {
      const [near, far] = wire.connect();
      served.handle(far!);
      return near!;
    },
    on: (_purpose: string, given: BulkHandler) => ((served = given), () => undefined),
  };
  const context = { clock, net: { bulk } } as unknown as CallContext;
  const [ann, vps] = [0, 1].map(() => memberCalls(context, { purpose: "test", keepOpen }));
  const pass = async (ms: number): Promise<void> => {
    await new Promise(setImmediate);
    await time.runUntil(time.nowMs + ms);
  };
  /** Resolves with the byte or the error code that has arrived within `ms`. */
  const call = async (byte: number, ms = 10): Promise<unknown> => {
    let result: unknown;
    ann!.call("vps", Uint8Array.of(byte), new AbortController().signal).then(
      ([answer]) => (result = answer),
      ({ code }) => (result = code),
    );
    await pass(ms);
    return result;
  };
  return { bulk, call, clock, pass, stop: vps!.serve(handler), wire };
}

test("each side of a call sends one frame and ends", async () => {
  const { call, clock, wire } = pair(false);
  expect(await call(7)).toBe(7);
  expect(wire.events).toEqual(["ann 0000000107", "ann ends", "vps 0000000107", "vps ends"]);
  expect([wire.open.size, clock.pending]).toEqual([0, 0]);
});

test("a kept channel carries the next call, and the caller resets it when none comes", async () => {
  const { call, clock, pass, wire } = pair(true);
  expect([await call(1, callLimits.idleMs), await call(2)]).toEqual([1, 2]);
  await pass(callLimits.idleMs);
  expect(wire.events).toEqual([
    "ann 0000000101",
    "vps 0000000101",
    "ann 0000000102",
    "vps 0000000102",
    "ann resets",
  ]);
  expect([wire.opened, clock.pending]).toEqual([1, 0]);
});

test("a kept channel in steady use outlives the deadline of a call", async () => {
  const { call, wire } = pair(true);
  for (let byte = 0; byte < 20; byte++) expect(await call(byte, callLimits.idleMs)).toBe(byte);
  expect(wire.opened).toBe(1);
});

test.for([false, true])("silence ends a call on both sides (keepOpen: %s)", async (keepOpen) => {
  const { bulk, call, clock, pass, wire } = pair(keepOpen, () => new Promise(() => undefined));
  expect(await call(1, callLimits.callMsMax + 1)).toMatch(/TIMEOUT|UNREACHABLE/);
  await bulk.open();
  await pass(callLimits.callMsMax + callLimits.idleMs + 1);
  expect([wire.open.size, clock.pending]).toEqual([0, 0]);
});

test("a server that stops answers nothing more on a kept channel", async () => {
  const { call, clock, stop, wire } = pair(true);
  await call(1);
  stop();
  expect([wire.open.size, clock.pending]).toEqual([0, 0]);
});
