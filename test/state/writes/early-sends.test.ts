/** Which batches may leave before their flush, and for which gossip may wait. */
import { expect, test } from "vitest";
import { CoterieError } from "../../../src/core/errors.ts";
import { mergeClasses } from "../../../src/state/format/entry.ts";
import type { LocalBatch } from "../../../src/state/state.ts";
import { type Write, writeIfAbsent } from "../../../src/state/write.ts";
import { type Departure, EarlySends } from "../../../src/state/writes/early-sends.ts";
import { steppedClock } from "../../support/stepped-clock.ts";
import { register } from "../fixture.ts";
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
