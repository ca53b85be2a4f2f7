import fc from "fast-check";
import { expect, test } from "vitest";
import { asDeposited } from "../../src/state/twins.ts";
import { memoryStore } from "../support/memory-store.ts";
import {
  makeBatch,
  openState,
  register,
  somePeer,
  stampOf,
  testWriter,
  wallMs,
} from "./fixture.ts";

const ann = testWriter("ann");

/** Batches of two keys each, some of which overwrite each other, and a deposit of each put. */
const bundles = ["ab", "cd", "ae", "fg", "ch"].flatMap((keys, at) => {
  const writer = testWriter("ann", 1 + at);
  const stamp = stampOf(wallMs + at);
  const entries = keys.split("").map((key) => register(key, `${at}`));
  const deposits = entries.map((entry, index) =>
    makeBatch({
      writer: testWriter("ann", 100 + 2 * at + index),
      stamp,
      entries: [asDeposited(entry, writer.nonce)],
    }),
  );
  return [makeBatch({ writer, stamp, entries }), ...deposits].map((batch) => batch.bundle());
});

test("a reader that pages and resumes anywhere misses no key, and sees no put twice", () => {
  const read = fc.record({
    limit: fc.integer({ min: 1, max: 4 }),
    taken: fc.integer({ min: 1, max: 4 }),
  });
  const readsAfterEach = fc.array(fc.option(read, { freq: 2 }), {
    minLength: bundles.length,
    maxLength: bundles.length,
  });
  fc.assert(
    fc.property(
      fc.shuffledSubarray(bundles, { minLength: 8 }),
      readsAfterEach,
      (arrivals, reads) => {
        const state = openState(memoryStore());
        const seen: [key: string, stamp: bigint][] = [];
        let cursor = 0n;
        /** A reader that stops at an event resumes from that, and otherwise from the page's end. */
        const readPage = (limit: number, taken: number): void => {
          const page = state.changesAfter(cursor, limit);
          const events = state.twins.fold(page, cursor).slice(0, taken);
          for (const { keyRef, stamp } of events) seen.push([keyRef.key, stamp]);
          cursor = (events.length === taken ? events : page).at(-1)?.revision ?? cursor;
        };
        for (const [at, bundle] of arrivals.entries()) {
          state.ingest(bundle, somePeer, wallMs);
          const next = reads[at];
          if (next) readPage(next.limit, next.taken);
        }
        const live = state.changesAfter(0n, Infinity);
        for (let page = 0; page < live.length; page++) readPage(1, Infinity);
        expect(new Map(seen)).toEqual(
          new Map(live.map(({ keyRef, stamp }) => [keyRef.key, stamp])),
        );
        expect(new Set(seen.map(String)).size).toBe(seen.length);
      },
    ),
    { numRuns: 60 },
  );
});

test("an author cannot hide another value as a twin", () => {
  const entries = [asDeposited(register("k", "other"), ann.nonce)];
  const [loser, winner] = [
    makeBatch({ writer: ann, entries: [register("k", "v")] }),
    makeBatch({ writer: testWriter("ann", 2), entries }),
  ].toSorted((a, b) => Buffer.compare(a.leaves[0]!, b.leaves[0]!));
  const state = openState(memoryStore());
  state.keepHistory({ ageMs: 60_000, bytes: 10_000 }, wallMs);
  state.ingest(loser!.bundle(), somePeer, wallMs);
  const cursor = state.revision();
  state.ingest(winner!.bundle(), somePeer, wallMs);
  expect(state.twins.fold(state.changesAfter(cursor, 10), cursor)).toHaveLength(1);
  expect([...state.history.versionsOf({ namespace: "default", key: "k" })]).toHaveLength(1);
});
