import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { Prng } from "../../../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../../../sim/engine/virtual-clock.ts";
import { encodeUtf8 } from "../../../../src/core/codec.ts";
import type { BulkChannel } from "../../../../src/core/ports.ts";
import { Links } from "../../../../src/features/data/council/links.ts";

test("a voter gets time to be dialled, and its channel stays open only while it is used", async () => {
  const time = new VirtualTime(new Prng(1));
  const clock = new ProcessClock(time, () => time.nowMs);
  let isOpen = false;
  const open = async (_peer: string, _purpose: string, signal: AbortSignal) => {
    await clock.sleep(5_000, signal);
    isOpen = true;
    return {
      chunks: new PassThrough(),
      async write() {},
      onClose() {},
      abort: () => (isOpen = false),
    };
  };
  const members = { isConnected: () => false, status: () => "alive" };
  const deps = {
    clock,
    members,
    net: { bulk: { open }, roundTripMs: () => 0 },
    isUntrusted: () => false,
  };
  const links = new Links(deps as unknown as ConstructorParameters<typeof Links>[0]);
  for (let count = 0; count < 3; count++) {
    const asked = links.ask("bob", "main", "list", { epoch: 1, voter: "", prefix: "", after: "" });
    await Promise.allSettled([asked, time.runUntil(time.nowMs + 50_000)]);
    expect(isOpen).toBe(true);
  }
  await time.runUntil(time.nowMs + 50_000);
  expect(isOpen).toBe(false);
});

test("a member that floods a voter gets half of its time at most", async () => {
  let nowMs = 0;
  let workMs = 0;
  const clock = {
    monotonicMs: () => nowMs,
    sleep: async (delayMs: number) => void (nowMs += delayMs),
  };
  const voters = {
    answer: async () => {
      workMs += 10;
      nowMs += 10;
      return [];
    },
  };
  const assumed = { epoch: 1, voter: "0".repeat(32) };
  const question = { ...assumed, prefix: "", after: "" };
  const line = { id: 1, council: "0".repeat(32), kind: "list", question };
  const ended = Promise.withResolvers<void>();
  const channel = {
    peer: "hostile",
    chunks: (async function* () {
      for (let count = 0; count < 1_000; count++) yield encodeUtf8(`${JSON.stringify(line)}\n`);
    })(),
    write: async () => undefined,
    end: async () => ended.resolve(),
    abort: ended.reject,
  };
  const deps = { clock, voters, isUntrusted: () => false } as unknown as ConstructorParameters<
    typeof Links
  >[0];
  new Links(deps).handle(channel as unknown as BulkChannel);
  await ended.promise;
  expect(workMs).toBe(10_000);
  expect(nowMs).toBeGreaterThan(15_000);
});

test("an untrusted member is not asked for its vote", async () => {
  const deps = { net: {}, isUntrusted: (peer: string) => peer === "vps" };
  const links = new Links(deps as unknown as ConstructorParameters<typeof Links>[0]);
  const asked = links.ask("vps", "main", "list", { epoch: 1, voter: "", prefix: "", after: "" });
  await expect(asked).rejects.toMatchObject({ code: "REFUSED" });
});
