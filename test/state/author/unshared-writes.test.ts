import { describe, expect, test } from "vitest";
import { decodeUtf8, encodeUtf8 } from "../../../src/core/codec.ts";
import type { Value } from "../../../src/core/value.ts";
import { mergeClasses } from "../../../src/state/format/entry.ts";
import { stateHash } from "../../../src/state/storage/fingerprints.ts";
import { timestampMs } from "../../../src/state/hybrid-clock.ts";
import { shardOf } from "../../../src/state/storage/shards.ts";
import type { State } from "../../../src/state/state.ts";
import { endBound, startBound } from "../../../src/state/storage/tables.ts";
import type { Write } from "../../../src/state/write.ts";
import { LocalReplica } from "../../../src/reconciliation/local-replica.ts";
import { counterAdd, counterDelete, getCounter } from "../../../src/crdt/counter.ts";
import { itemsOf, logAppend, logCompact, logDelete, logKeyRef } from "../../../src/crdt/log.ts";
import { getMultiValue, multiValueWrite } from "../../../src/crdt/multi-value.ts";
import { getRecord, recordChange } from "../../../src/crdt/record.ts";
import { getRegister } from "../../../src/crdt/register.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { checkTables } from "../check-tables.ts";
import {
  makeBatch,
  openState,
  register,
  somePeer,
  stampOf,
  testWriter,
  wallMs,
} from "../../../harness/state.ts";

const hour = 3_600_000;
const namespace = "default";

function write(state: State, ms: number, writes: readonly Write[], isShared = false): void {
  const [batch] = state.author.write([{ namespace, entries: writes }], ms, isShared);
  expect([...batch!.refused.values()]).toEqual([]);
}

function text(value: string): Value {
  return { kind: "text", bytes: encodeUtf8(value) };
}

/** What users see, with the times of the entries. */
function contents(state: State): unknown {
  const log = [...state.live(logKeyRef(namespace, "log"))].flatMap(itemsOf);
  const old = getRegister(state, namespace, "k");
  return {
    register: old && decodeUtf8(old.value.bytes),
    counters: ["c", "deleted"].map((key) => getCounter(state, namespace, key)?.value),
    multi: getMultiValue(state, namespace, "m")?.values.map(({ value }) => decodeUtf8(value.bytes)),
    log: log.map(({ body }) => decodeUtf8(body.subarray(1))),
    record: getRecord(state, namespace, "o")?.fields.map(({ name, value }) => {
      return [name, decodeUtf8(value.bytes)];
    }),
  };
}

function stamps(state: State): number[] {
  checkTables(state.signed, [state.author.writer.toHex()]);
  const replica = new LocalReplica(state, (error) => expect.fail(error.message));
  return replica
    .items(shardOf(namespace), startBound, endBound, 1_000)
    .map(({ ts }) => timestampMs(2n ** 64n - 2n - ts));
}

function copyAll(from: State, to: State, nowMs: number): void {
  const replica = new LocalReplica(from, (error) => expect.fail(error.message));
  for (const shard of replica.shards()) {
    const { bundles } = replica.stream(shard, startBound, endBound, 2 ** 30);
    to.ingestAll(bundles, somePeer, nowMs);
  }
}

function setField(state: State, name: string, value: string | undefined): Write {
  const change = { name, value: value === undefined ? undefined : text(value) };
  return recordChange(state, namespace, "o", [change]);
}

/** Writes of every class, each of which depends on the ones before it. */
function writeEverything(state: State, ms: number): void {
  write(state, ms, [register("k", "1")]);
  write(state, ms + 1, [register("k", "2"), counterAdd("c", 2n), counterAdd("deleted", 9n)]);
  write(state, ms + 2, [counterAdd("c", 3n), counterDelete("deleted")]);
  write(state, ms + 3, [counterAdd("deleted", 1n)]);
  write(state, ms + 4, [multiValueWrite(state, namespace, "m", text("a"))]);
  write(state, ms + 5, [multiValueWrite(state, namespace, "m", text("b"))]);
  write(state, ms + 4, [setField(state, "a", "1")]);
  write(state, ms + 5, [setField(state, "b", "2")]);
  write(state, ms + 5, [logAppend("log", text("deleted"))]);
  write(state, ms + 5, [logDelete("log")]);
  const items = Array.from({ length: 20 }, (_, index) => logAppend("log", text(`${index}`)));
  write(state, ms + 6, items);
  write(state, ms + 7, [logCompact("log")]);
  write(state, ms + 8, [logAppend("log", text("last"))]);
}

describe("writes without contact, while the clock was two hours ahead", () => {
  test("get the time at which they happened, and mean the same as before, here and elsewhere", () => {
    const state = openState(memoryStore());
    const before = { entries: [register("k", "0")], stamp: stampOf(wallMs - hour) };
    const alice = makeBatch({ writer: testWriter("alice"), ...before }).bundle();
    state.ingest(alice, somePeer, wallMs);
    write(state, wallMs - hour, [counterAdd("c", 1n)], true);
    writeEverything(state, wallMs + 2 * hour);
    const expected = contents(state);
    const count = stamps(state).length;
    expect(state.author.unshared.exist).toBe(true);

    const moved = state.author.unshared.move({ aheadMs: 2 * hour, nowMs: wallMs + 10 });
    expect(moved).toEqual([{ after: stampOf(wallMs - hour, 1), by: stampOf(2 * hour) }]);
    expect(contents(state)).toEqual(expected);
    expect(stamps(state)).toHaveLength(count);
    expect(Math.max(...stamps(state))).toBe(wallMs + 8);
    expect(state.clock.leadMs(wallMs + 8)).toBe(0);

    const other = openState(memoryStore(), { writer: testWriter("other") });
    other.ingest(alice, somePeer, wallMs);
    copyAll(state, other, wallMs);
    expect(contents(other)).toEqual(expected);
    expect(stateHash(other).digest).toBe(stateHash(state).digest);
    expect([state.commits.forks, other.commits.forks]).toEqual([0, 0]);
    // the other way round: what was written elsewhere since then wins
    write(other, wallMs + 20, [register("k", "later"), setField(other, "a", "later")]);
    copyAll(other, state, wallMs + 20);
    const record = [
      ["a", "later"],
      ["b", "2"],
    ];
    expect(contents(state)).toMatchObject({ register: "later", record });
  });

  test("survive a restart, and can be corrected twice", () => {
    const store = memoryStore();
    writeEverything(openState(store), wallMs + 2 * hour);
    openState(store).author.unshared.move({ aheadMs: hour, nowMs: wallMs + hour });
    const state = openState(store);
    const expected = contents(state);
    expect(Math.max(...stamps(state))).toBe(wallMs + hour + 8);
    state.author.unshared.move({ aheadMs: hour, nowMs: wallMs + 10 });
    expect([contents(state), Math.max(...stamps(state))]).toEqual([expected, wallMs + 8]);
  });

  test("follow what was known before at once if the clock was corrected and nobody knows by how much", () => {
    const state = openState(memoryStore());
    write(state, wallMs - hour, [register("known", "1")], true);
    write(state, wallMs + 2 * hour, [register("k", "old")]);
    state.author.unshared.move({ aheadMs: 0, nowMs: wallMs });
    expect(stamps(state)).toEqual([wallMs - hour, wallMs - hour]);
  });

  test("stay where they are if they were made before the clock was set forward", () => {
    const state = openState(memoryStore());
    write(state, wallMs - 2_000, [register("known", "1")], true);
    write(state, wallMs, [register("before", "1")]);
    state.author.unshared.onClockForward();
    write(state, wallMs + hour + 1_000, [register("after", "1")]);
    state.author.unshared.move({ aheadMs: hour, nowMs: wallMs + 2_000 });
    expect(stamps(state)).toEqual([wallMs + 1_000, wallMs, wallMs - 2_000]);
  });

  test("are not moved once others may have them", () => {
    const state = openState(memoryStore());
    write(state, wallMs, [register("k", "1")]);
    state.author.unshared.share();
    expect(state.author.unshared.exist).toBe(false);
    expect(state.author.unshared.move({ aheadMs: hour, nowMs: wallMs - hour })).toEqual([]);
    expect(stamps(state)).toEqual([wallMs]);
  });
});

test("a write of a class that this version does not read keeps its content when it is moved", () => {
  const state = openState(memoryStore());
  const range = { from: stampOf(wallMs + hour - 2), to: stampOf(wallMs + hour - 1) };
  const body = Uint8Array.of(1, 2, 3);
  const entry = { class: mergeClasses.appendOnly, type: "future", key: "k", body, range };
  write(state, wallMs + hour, [entry]);
  state.author.unshared.move({ aheadMs: hour, nowMs: wallMs });
  const [live] = state.live({ namespace, class: entry.class, type: "future", key: "k" });
  expect(live?.range).toEqual({ from: stampOf(wallMs - 2), to: stampOf(wallMs - 1) });
});
