import { expect, test } from "vitest";
import { Prng } from "../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../sim/engine/virtual-clock.ts";
import { Receipts } from "../../src/private-namespaces/flush-receipts.ts";

const bundle = new Uint8Array(1);

/** The copy stops qualifying during the step `leavesAt`. */
function receiptsOf({ leavesAt = "never", isTaken = true } = {}) {
  const time = new VirtualTime(new Prng(1));
  const steps = ["start"];
  const receipts = new Receipts({
    clock: new ProcessClock(time, () => 0),
    mayGive: () => !steps.includes(leavesAt),
    ingest: async () => steps.push("ingest") > 0 && isTaken,
    syncWith: () => void steps.push("session"),
    flushed: async () => void steps.push("flush"),
  });
  return { time, steps, receipts };
}

test.for([
  [{}, true, "start ingest flush"],
  [{ isTaken: false }, false, "start ingest"],
  [{ leavesAt: "start" }, false, "start"],
  [{ leavesAt: "ingest" }, false, "start ingest"],
  [{ leavesAt: "flush" }, false, "start ingest flush"],
] as const)(
  "only a copy that has taken the batch, flushed it and stays gives a receipt: %j",
  async ([options, isGiven, expected]) => {
    const { steps, receipts } = receiptsOf(options);
    expect(await receipts.give("ann", bundle)).toBe(isGiven);
    expect(steps.join(" ")).toBe(expected);
  },
);

test.for([
  ["ann", 10, true],
  ["ann", 9, false],
  ["bob", 10, false],
] as const)(
  "a receipt for a whole copy needs a later session with its holder: %s at %i ms",
  async ([peer, beganMs, isGiven]) => {
    const { time, receipts } = receiptsOf();
    await time.runUntil(10);
    const given = receipts.give("ann", undefined);
    receipts.onComplete(peer, beganMs);
    await time.runUntil(60_000);
    expect(await given).toBe(isGiven);
  },
);
