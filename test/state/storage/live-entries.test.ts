/** One key on which everything falls: a store looks at a few of the rows that are there, the model at all of them. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { openStore } from "../../../src/host/store/store.ts";
import { verifyBundle } from "../../../src/state/format/bundle.ts";
import type { Entry, MergeClass } from "../../../src/state/format/entry.ts";
import { entriesSupersededBy, liveEntries } from "../../../src/state/storage/live-entries.ts";
import { entryKey } from "../../../src/state/storage/tables.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { checkTables } from "../check-tables.ts";
import {
  makeBatch,
  network,
  openState,
  somePeer,
  stampOf,
  wallMs,
  writerBytesOf,
} from "../../../harness/state.ts";
import { hostileWriters, someEntry, someStamp } from "../hostile-entries.ts";
import { beats, liveSet, type Placed } from "../laws/reference-merge.ts";
import { scaled } from "../../../harness/suite.ts";

type Plan = { readonly writer: number; readonly stamp: bigint; readonly entries: readonly Entry[] };

/** Mostly of one epoch, so that the rules within it are what decides. */
function plansOf(entryClass: MergeClass): fc.Arbitrary<Plan[]> {
  const entry = fc.tuple(someEntry(entryClass, ["k"]), fc.nat({ max: 9 })).map(([given, keep]) => {
    return keep === 0 ? given : { ...given, epoch: undefined };
  });
  const plan = fc.record({
    writer: fc.constantFrom(0, 0, 0, 1, 2),
    stamp: fc.oneof(
      someStamp,
      fc.nat({ max: 9 }).map((count) => stampOf(wallMs, count)),
    ),
    entries: fc.array(entry, { minLength: 1, maxLength: 3 }),
  });
  return fc.array(plan, { minLength: 1, maxLength: 25 });
}

describe.each([
  ["lastWriterWins", 1],
  ["multiValue", 2],
  ["perWriter", 3],
  ["appendOnly", 4],
] as const)("of class %s", (_name, entryClass) => {
  test("what lives is what nothing supersedes, whatever came and in whatever order", async () => {
    const property = fc.property(plansOf(entryClass), (plans) => {
      const store = memoryStore();
      const state = openState(store);
      const all: (Placed & { readonly index: number })[] = [];
      for (const [at, { writer, stamp, entries }] of plans.entries()) {
        // The header index keeps eight forks of one place, so no place gets a ninth.
        const place = plans.slice(0, at).filter((y) => y.writer === writer && y.stamp === stamp);
        if (place.length >= 8) continue;
        const seq = BigInt(1 + Math.floor(at / 8));
        const position = { stamp, seq, prev: new Uint8Array(32).fill(Number(seq - 1n)) };
        const bundle = makeBatch({
          writer: hostileWriters[writer]!,
          ...position,
          entries,
        }).bundle();
        const accepted = verifyBundle(bundle, network);
        const offered = accepted.entries.map(({ entry, hash, index }) => {
          return { namespace: "default", entry, writer: accepted.writer, stamp, hash, index };
        });
        const news = offered.some((one) => {
          const known = all.some(({ hash }) => hash.toHex() === one.hash.toHex());
          return !known && !all.some((other) => beats(other, one));
        });
        if (offered.length > 0) expect(state.hasNewEntries(accepted)).toBe(news);
        state.ingest(bundle, somePeer, wallMs);
        all.push(...offered);
        const live = liveSet(all).map(({ hash }) => hash.toHex());
        const subject = {
          namespace: "default",
          class: entryClass,
          type: `type${entryClass}`,
          key: "k",
        };
        const rows = [...liveEntries(store, subject)];
        expect(rows.map(({ hash }) => hash.toHex()).toSorted()).toEqual(live.toSorted());
        for (const one of all) {
          const key = entryKey({ ...one, keyRef: subject, range: one.entry.range });
          expect(entriesSupersededBy(store, subject, { ...one, key })).toBeUndefined();
        }
      }
      checkTables(store, []);
    });
    await fc.assert(property, { numRuns: scaled(30) });
  });
});

test("a reader that pauses between rows passes over what was superseded meanwhile", async () => {
  const store = openStore(temporaryFolder());
  const state = openState(store);
  const [writer] = hostileWriters;
  const log = { class: 4, type: "log", key: "k" } as const;
  for (let count = 0; count < 24; count++) {
    const entries = [{ ...log, body: Uint8Array.of(count) }];
    const batch = makeBatch({ writer: writer!, entries, stamp: stampOf(wallMs, count) });
    state.ingest(batch.bundle(), somePeer, wallMs);
  }
  const rows = liveEntries(store, { namespace: "default", ...log });
  expect(rows.next().value?.encoded).toBeDefined();
  const kept = rows.next().value;
  const range = { from: stampOf(wallMs, 1), to: stampOf(wallMs, 22) };
  const checkpoint = { ...log, range, body: Uint8Array.of(99) };
  const batch = makeBatch({ writer: writer!, entries: [checkpoint], stamp: stampOf(wallMs, 99) });
  state.ingest(batch.bundle(), somePeer, wallMs);
  await new Promise((resolve) => setImmediate(resolve));
  const rest = [...rows].map(({ encoded }) => Array.from(encoded.subarray(-1))[0]);
  expect(rest[0]).toBe(23);
  // what it holds already stays readable, though its batch is gone
  expect(Array.from(kept!.encoded.subarray(-1))).toEqual([1]);
  expect(kept!.writer.toHex()).toBe(writerBytesOf(writer!).toHex());
  await store.close();
});
