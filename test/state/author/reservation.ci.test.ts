/** A batch that has left before its flush is lost in a power failure, and then returns from a member. */
import { expect, test } from "vitest";
import { getMultiValue, multiValueWrite } from "../../../src/crdt/multi-value.ts";
import { decodeBundle } from "../../../src/state/format/bundle.ts";
import { timestampMs } from "../../../src/state/hybrid-clock.ts";
import { stateLimits } from "../../../src/state/limits.ts";
import { register, wallMs } from "../../../harness/state.ts";
import { EarlySender } from "../writes/early-sender.ts";

const seqOf = (bundle: Uint8Array): bigint => decodeBundle(bundle).header.seq;

test.each([0, -40_000])("a forgotten put forks nothing with a clock step of %i ms", (stepMs) => {
  const node = new EarlySender();
  node.putAndFlush("first");
  node.nowMs += 500;
  const forgotten = node.putEarly("forgotten");
  node.losePower();
  expect(node.value).toBe("first");
  node.nowMs += stepMs;
  node.putAndFlush("later");
  node.receive(forgotten);
  expect([node.value, node.state.commits.forks, node.hasFirstWriter]).toEqual(["later", 0, true]);
});

test("a forgotten put returns once if nothing has replaced it", () => {
  const node = new EarlySender();
  node.putAndFlush("first");
  const forgotten = node.putEarly("forgotten");
  node.losePower();
  expect([node.receive(forgotten), node.receive(forgotten)]).toEqual([1, 0]);
  expect([node.value, node.state.commits.forks, node.hasFirstWriter]).toEqual([
    "forgotten",
    0,
    true,
  ]);
});

test("300 power failures in a row take no writer id, and keep the timestamps near the clock", () => {
  const node = new EarlySender();
  const text = { kind: "text", bytes: Uint8Array.of(1) } as const;
  for (let crashes = 0; crashes < 300; crashes++) {
    node.write(multiValueWrite(node.state, "default", "multi", text));
    node.putAndFlush("first");
    const forgotten = node.putEarly("forgotten");
    node.losePower();
    node.receive(forgotten);
    node.nowMs += 100;
  }
  expect([node.state.commits.forks, node.hasFirstWriter]).toEqual([0, true]);
  expect(getMultiValue(node.state, "default", "multi")?.count).toBe(1);
  expect(timestampMs(node.state.clock.last) - node.nowMs).toBeLessThan(stateLimits.reservedMs);
});

test("a start on a full disk keeps what was reserved, also through another power failure", () => {
  const node = new EarlySender();
  node.putAndFlush("first");
  const forgotten = node.putEarly("forgotten");
  node.disk.faults.full = true;
  node.losePower();
  expect(node.value).toBe("first");
  node.losePower();
  node.disk.faults.full = false;
  node.putAndFlush("later");
  node.receive(forgotten);
  expect([node.value, node.state.commits.forks, node.hasFirstWriter]).toEqual(["later", 0, true]);
});

test("an open batch that a start seals does not give up the reserved time", () => {
  const node = new EarlySender();
  node.putAndFlush("first");
  node.state.author.writeUnsigned("default", register("open", "v"), node.nowMs);
  node.flush();
  node.nowMs += 500;
  const forgotten = node.putEarly("forgotten");
  node.losePower();
  node.state.author.closeBatch();
  node.flush();
  node.losePower();
  node.nowMs = wallMs;
  node.putAndFlush("later");
  node.receive(forgotten);
  expect([node.value, node.state.commits.forks]).toEqual(["later", 0]);
});

test("a start skips nothing after a release", () => {
  const node = new EarlySender();
  node.putAndFlush("first");
  node.putAndFlush("second");
  node.state.author.reservation.release();
  node.flush();
  node.losePower();
  expect(timestampMs(node.state.clock.last)).toBe(wallMs);
  expect(seqOf(node.putAndFlush("third"))).toBe(3n);
});

test("a copy of the store is still noticed while positions are reserved", () => {
  const [node, copy] = [new EarlySender(), new EarlySender()];
  node.putAndFlush("first");
  copy.putAndFlush("first");
  node.receive(copy.putAndFlush("second"));
  expect(node.hasFirstWriter).toBe(false);
});

const beyond: Record<string, (node: EarlySender) => unknown> = {
  "too many batches": (node) => {
    for (let left = stateLimits.reservedBatches; left > 0n; left--) node.write(register("k", "v"));
  },
  "a pause": (node) => (node.nowMs += stateLimits.reservedMs + 1),
  "a release": (node) => node.state.author.reservation.release(),
  "a release during the flush": (node) => {
    const onFlushed = node.state.author.reservation.extend("default", node.nowMs);
    node.state.author.reservation.release();
    onFlushed();
  },
  "a new writer": (node) => node.state.author.renewWriter(),
  "moved timestamps": (node) => {
    node.state.author.write(
      [{ namespace: "other", entries: [register("k", "v")] }],
      wallMs + 1e6,
      false,
    );
    node.state.author.unshared.move({ aheadMs: 1e6, nowMs: wallMs });
  },
};

test.each(Object.keys(beyond))("no batch is covered after %s", (name) => {
  const node = new EarlySender();
  node.putAndFlush("first");
  beyond[name]!(node);
  node.write(register("k", "next"));
  expect(node.state.author.reservation.covers("default")).toBe(false);
});

test("no batch is covered by a reservation that is not flushed, or is for another namespace", () => {
  const node = new EarlySender();
  node.write(register("k", "first"));
  const onFlushed = node.state.author.reservation.extend("default", node.nowMs);
  expect(node.state.author.reservation.covers("default")).toBe(false);
  onFlushed();
  expect(node.state.author.reservation.covers("other")).toBe(false);
});
