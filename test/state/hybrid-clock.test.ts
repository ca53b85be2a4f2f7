import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { openStore } from "../../src/host/store/store.ts";
import { mergeClasses } from "../../src/state/format/entry.ts";
import {
  HybridClock,
  nextTimestamp,
  timestampAt,
  timestampLimit,
  timestampMs,
  timestampText,
} from "../../src/state/hybrid-clock.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import {
  makeBatch,
  openState,
  register,
  somePeer,
  stampOf,
  testWriter,
  wallMs,
} from "../../harness/state.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";

const minute = 60_000;

describe("the clock of stamps", () => {
  test("draws each stamp larger than all drawn and seen before, and near the wall when that moves on", async () => {
    const input = fc.oneof(
      fc.record({ wall: fc.integer({ min: -5_000, max: 5_000 }) }),
      fc.record({
        seen: fc.integer({ min: -5_000, max: minute }),
        counter: fc.nat({ max: 65_535 }),
      }),
    );
    const property = fc.property(fc.array(input, { minLength: 1 }), (inputs) => {
      const clock = new HybridClock(0n);
      let largest = 0n;
      let now = wallMs;
      for (const one of inputs) {
        if ("wall" in one) {
          now = Math.max(now + one.wall, wallMs - minute / 2);
          const before = largest;
          if (clock.leadMs(now) > minute) continue;
          const stamp = nextTimestamp(clock.last, now);
          clock.observe(stamp);
          expect(stamp).toBeGreaterThan(before);
          expect(stamp).toBe(before < stampOf(now) ? stampOf(now) : before + 1n);
          largest = stamp;
        } else {
          const seen = stampOf(now + one.seen, one.counter);
          clock.observe(seen);
          if (seen > largest) largest = seen;
        }
        expect(clock.last).toBe(largest);
      }
    });
    await fc.assert(property, { numRuns: 300 });
  });

  test("goes on after its last stamp when the wall is set back", () => {
    const last = stampOf(wallMs + 120 * minute);
    expect(new HybridClock(last).leadMs(wallMs)).toBe(120 * minute);
    expect(nextTimestamp(last, wallMs)).toBe(last + 1n);
  });

  test("is not stopped by a peer that used the last stamp tolerated", () => {
    const clock = new HybridClock(0n);
    clock.observe(timestampLimit(wallMs));
    expect(timestampMs(nextTimestamp(clock.last, wallMs))).toBe(wallMs + minute + 1);
  });

  test("tolerates up to the last stamp of a minute from now", () => {
    expect(timestampLimit(wallMs)).toBe(stampOf(wallMs + minute, 0xffff));
    expect(timestampAt(wallMs + 0.9)).toBe(stampOf(wallMs));
    expect(timestampMs(stampOf(wallMs, 0xffff))).toBe(wallMs);
    expect(timestampText(1n)).toBe("0000000000000001");
  });
});

const alice = testWriter("alice");

function remote(ms: number, counter = 0, key = "k"): Uint8Array {
  const stamp = stampOf(ms, counter);
  return makeBatch({ writer: alice, stamp, entries: [register(key, String(ms))] }).bundle();
}

describe("stamps of a state", () => {
  test("resume above its own after it was opened again with the wall clock set back, though nothing of them lives", async () => {
    const folder = temporaryFolder();
    let store = openStore(folder);
    const slot = { class: mergeClasses.perWriter, type: "counter", key: "k" };
    const [own] = openState(store).author.write(
      [{ namespace: "default", entries: [slot] }],
      wallMs,
    );
    // an earlier entry of a later epoch: only the node's mark remembers the stamp of its own
    const earlier = makeBatch({ writer: alice, stamp: 7n, entries: [{ ...slot, epoch: 1n }] });
    const state = openState(store);
    expect(state.ingest(earlier.bundle(), somePeer, wallMs).applied).toBe(1);
    expect(stateHash(state).entries).toBe(1);
    await store.close();
    store = openStore(folder);
    const [next] = openState(store).author.write(
      [{ namespace: "x", entries: [slot] }],
      wallMs - minute / 2,
    );
    expect(next!.stamp).toBe(own!.stamp + 1n);
    await store.close();
  });

  test("resume above those of others in any namespace", async () => {
    const folder = temporaryFolder();
    let store = openStore(folder);
    const stamp = stampOf(wallMs + 5_000, 7);
    for (const namespace of ["a", "b", "c"]) {
      const entries = [register("k")];
      const batch = makeBatch({
        writer: alice,
        namespace,
        stamp: namespace === "b" ? stamp : 1n,
        entries,
      });
      openState(store).ingest(batch.bundle(), somePeer, wallMs);
    }
    await store.close();
    store = openStore(folder);
    const [own] = openState(store).author.write(
      [{ namespace: "c", entries: [register("k")] }],
      wallMs,
    );
    expect(own!.stamp).toBe(stamp + 1n);
    await store.close();
  });

  test("do not run ahead of the wall by more than a minute, whatever peers send", async () => {
    const store = openStore(temporaryFolder());
    const state = openState(store);
    for (const ms of [0, 30_000, minute - 1, minute, minute + 1, 10 * minute, 10 ** 12]) {
      state.ingest(remote(wallMs + ms, 0xffff), somePeer, wallMs);
      expect(state.clock.leadMs(wallMs)).toBeLessThanOrEqual(minute);
    }
    expect(state.clock.leadMs(wallMs)).toBe(minute);
    const [own] = state.author.write([{ namespace: "default", entries: [register("k")] }], wallMs);
    expect(own!.stamp).toBe(timestampLimit(wallMs) + 1n);
    await store.close();
  });
});
