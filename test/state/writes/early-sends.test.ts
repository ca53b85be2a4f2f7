/** Which batches may leave before their flush, and for which gossip may wait. */
import { expect, test, vi } from "vitest";
import { CoterieError } from "../../../src/core/errors.ts";
import type { LocalBatch } from "../../../src/state/author/author.ts";
import { mergeClasses } from "../../../src/state/format/entry.ts";
import { type Write, writeIfAbsent } from "../../../src/state/write.ts";
import { type Departure, EarlySends } from "../../../src/state/writes/early-sends.ts";
import { steppedClock } from "../../support/stepped-clock.ts";
import { register } from "../../../harness/state.ts";
import { EarlySender } from "./early-sender.ts";

type Offer = { isReady?: boolean; write?: Write; delivers?: boolean; batch?: Partial<LocalBatch> };

const put = register("k", "v");
const refused = new Map([[0, new CoterieError("STATE_QUOTA", "full")]]);

test.for<[string, Offer, Departure | undefined, boolean]>([
  ["a put", {}, "now", true],
  ["a put that its caller does not deliver", { delivers: false }, "now", false],
  ["a put whose timestamp may move", { isReady: false }, "never", true],
  ["a write that depends on the store", { write: writeIfAbsent(put) }, "after the flush", true],
  [
    "an entry of another class",
    { write: { ...put, class: mergeClasses.multiValue } },
    "after the flush",
    true,
  ],
  ["an empty batch", { batch: { entries: 0 } }, "never", true],
  ["a refused put", { batch: { refused } }, undefined, false],
])("%s", ([, { isReady = true, write = put, delivers = true, batch }, departure, isDelivered]) => {
  const node = new EarlySender();
  const bundle = node.putAndFlush("first");
  const early = new EarlySends({
    clock: steppedClock(),
    state: node.state,
    isReady: () => isReady,
  });
  let told: Departure | undefined;
  const onSigned = (_: Uint8Array, given: Departure): boolean => ((told = given), delivers);
  const written = {
    namespace: "default",
    bundle,
    stamp: 1n,
    entries: 1,
    refused: new Map(),
    ...batch,
  };
  const result = early.offer(written, [{ write, onSigned }], node.nowMs);
  expect([told, result.isDelivered]).toEqual([departure, isDelivered]);
});

function sender() {
  const [node, clock] = [new EarlySender(), steppedClock()];
  const early = new EarlySends({ clock, state: node.state, isReady: () => true });
  /** Commits a batch with a put that waits for copies, and flushes it. */
  const departureOf = (...others: Write[]) => {
    const [batch] = node.state.author.write(
      [{ namespace: "default", entries: [put, ...others] }],
      node.nowMs,
    );
    let told: Departure | undefined;
    const onSigned = (_: Uint8Array, given: Departure): boolean => ((told = given), true);
    const writes = [{ write: put, onSigned }, ...others.map((write) => ({ write }))];
    const { onFlushed } = early.offer(batch!, writes, node.nowMs);
    node.flush();
    onFlushed?.();
    return told;
  };
  return { node, clock, early, departureOf };
}

test("a put leaves early only while a reservation is on disk", () => {
  const { clock, early, departureOf } = sender();
  early.release();
  expect([departureOf(), departureOf()]).toEqual(["after the flush", "now"]);
  clock.step();
  expect([departureOf(), departureOf()]).toEqual(["after the flush", "now"]);
});

test("a batch with a put that waits for no copy never leaves early", () => {
  const { departureOf } = sender();
  departureOf();
  expect(departureOf(register("other", "v"))).toBe("after the flush");
});

test("a reservation that the disk refuses only costs the early send, and a bug is not hidden", () => {
  const { node, departureOf } = sender();
  const extend = vi.spyOn(node.state.author.reservation, "extend");
  const failWith = (error: Error) =>
    extend.mockImplementation(() => {
      throw error;
    });
  failWith(new CoterieError("STORE_FULL", "full"));
  expect([departureOf(), departureOf()]).toEqual(["after the flush", "after the flush"]);
  for (const bug of [new CoterieError("INTERNAL", "bug"), new TypeError("bug")]) {
    failWith(bug);
    expect(departureOf).toThrow(bug);
  }
});
