/** A value that was replaced leaves its author's entry, and nobody notices anything else. */
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { decodeUtf8, encodeUtf8 } from "../../src/core/codec.ts";
import type { Clock, Log } from "../../src/core/ports.ts";
import { counterAdd, counterKeyRef } from "../../src/crdt/counter.ts";
import { getRecord, recordChange, recordDelete, recordKeyRef } from "../../src/crdt/record.ts";
import { registerKeyRef } from "../../src/crdt/register.ts";
import { watchKeys } from "../../src/crdt/watch.ts";
import { redactionsOf } from "../../src/history/redacted-fields.ts";
import { Redactor } from "../../src/history/redactor.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { fieldsOf } from "../../src/state/format/record-fields.ts";
import { timestampMs } from "../../src/state/hybrid-clock.ts";
import type { State } from "../../src/state/state.ts";
import type { KeyRef } from "../../src/state/storage/tables.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import type { Write } from "../../src/state/write.ts";
import type { Replication } from "../../src/state/writes/local-writes.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { seededRandom } from "../../harness/seeded-random.ts";
import { network, somePeer, testWriter, wallMs } from "../../harness/state.ts";
import { meet, startNode, type TestNode, until } from "../support/test-node.ts";

const ns = "default";
const key = "eve";
const keyRef = recordKeyRef(ns, key);

type Fields = Readonly<Record<string, string | undefined>>;

function change(state: State, fields: Fields, name = key): Write {
  const changes = Object.entries(fields).map(([field, text]) => {
    const value = text === undefined ? text : { kind: "text" as const, bytes: encodeUtf8(text) };
    return { name: field, value };
  });
  return recordChange(state, ns, name, changes);
}

const textOf = (value: Uint8Array): string => decodeUtf8(value.subarray(1));
const valuesIn = (rows: Iterable<Parameters<typeof fieldsOf>[0]>): string[] =>
  [...rows].flatMap(fieldsOf).flatMap(({ value }) => (value.length > 0 ? textOf(value) : []));
/** The values that a new member would receive. */
const stored = ({ state }: { state: State }, name = key): string[] =>
  valuesIn(state.live(recordKeyRef(ns, name))).toSorted();
const shown = ({ state }: { state: State }): string[] =>
  (getRecord(state, ns, key)?.fields ?? []).map(({ value }) => decodeUtf8(value.bytes)).toSorted();

function member(name: string, { store = memoryStore(), seed = 1, grantedMs = 0 } = {}) {
  const { identity } = testWriter(name);
  const deps = { identity, store, network, origin: "here", random: seededRandom(seed) };
  const state = new StateWithHistory({ ...deps, grantedMs: () => wallMs + grantedMs });
  state.keepHistory({ ageMs: 1e9, bytes: 1e9 }, wallMs + grantedMs);
  const write = (writes: readonly Write[], atMs: number, isShared = true): Uint8Array[] => {
    const batches = writes.map((each) => ({ namespace: ns, entries: [each] }));
    const written = state.author.write(batches, wallMs + atMs, isShared);
    return written.filter(({ entries }) => entries > 0).map(({ bundle }) => bundle);
  };
  const receive = (bundles: readonly Uint8Array[]): void =>
    void state.ingestAll(bundles, somePeer, wallMs + 3_600_000);
  return {
    state,
    store,
    write,
    receive,
    set: (fields: Fields, atMs: number, isShared = true) =>
      write([change(state, fields)], atMs, isShared),
    redact: (atMs: number, isShared = true) =>
      write(redactionsOf([...state.live(keyRef)], identity.publicKey), atMs, isShared),
    catchUp: (other: { state: State }) =>
      receive(other.state.batchRecordsAfter(0, 1e9).map(({ bundle }) => bundle)),
    erased: () =>
      Array.from(state.erasures.of(keyRef), ({ stamp, author, entries }) => ({
        atMs: timestampMs(stamp) - wallMs,
        author,
        values: valuesIn(entries()),
      })),
  };
}

function copyOf(store: ReturnType<typeof memoryStore>) {
  const copy = memoryStore();
  const rows = [...store.range({ from: Uint8Array.of(0), to: Uint8Array.of(0xff) })];
  copy.transaction((tx) => rows.forEach((row) => tx.put(row.key, row.value)));
  return copy;
}

describe("a redaction", () => {
  test("leaves only the values that count, and the same record as without it", async () => {
    const step = fc.record({
      node: fc.nat({ max: 2 }),
      field: fc.constantFrom("a", "b"),
      what: fc.constantFrom(..."set set set take take redact redact unset renew delete".split(" ")),
    });
    const property = fc.property(fc.array(step, { maxLength: 30, size: "max" }), (steps) => {
      const [plain, redacting] = [false, true].map((redacts) => {
        const nodes = ["ann", "bob", "cat"].map((name) => member(name));
        for (const [at, { node: index, field, what }] of steps.entries()) {
          const [node, atMs] = [nodes[index]!, 100 * at];
          if (what === "set" || what === "unset")
            node.set({ [field]: what === "set" ? String(at) : undefined }, atMs);
          if (what === "take") node.catchUp(nodes[(index + 1) % 3]!);
          if (what === "renew") node.state.author.renewWriter();
          if (what === "delete") node.write([recordDelete(key)], atMs);
          if (what === "redact" && redacts) node.redact(atMs);
        }
        const meetAll = () => nodes.forEach((node) => nodes.forEach(node.catchUp));
        meetAll();
        for (const node of redacts ? nodes : []) node.redact(5_000);
        meetAll();
        return nodes;
      });
      for (const [index, node] of redacting!.entries()) {
        const twin = plain![index]!.state;
        expect(getRecord(node.state, ns, key)).toEqual(getRecord(twin, ns, key));
        expect(stored(node)).toEqual(shown(node));
        expect(node.redact(6_000)).toEqual([]);
        expect(stateHash(node.state)).toEqual(stateHash(redacting![0]!.state));
        expect(node.state.commits.forks).toBe(0);
        expect(node.state.author.writer).toEqual(twin.author.writer);
      }
    });
    await fc.assert(property, { numRuns: 10 });
  });

  test.each(["after", "before"])("that arrives %s the replacing write keeps its undo", (when) => {
    const [ann, bob, cat] = [member("ann"), member("bob"), member("cat")];
    const first = ann.set({ salary: "90000", title: "clerk" }, 10);
    for (const other of [bob, cat]) other.receive(first);
    const unset = bob.set({ salary: undefined }, 20);
    ann.receive(unset);
    expect(bob.redact(30)).toEqual([]);
    const redaction = ann.redact(30);
    cat.receive(when === "after" ? [...unset, ...redaction] : [...redaction, ...unset]);
    const author = bob.state.erasures.author;
    for (const node of [ann, cat]) {
      expect(node.erased()).toEqual([{ atMs: 20, author, values: ["90000"] }]);
      expect(node.state.history.unseen.totals().holds).toBe(0);
      expect(stored(node)).toEqual(["clerk"]);
    }
  });

  test("sets no value aside for an ordinary write, or if its replacement is there", () => {
    const [ann, bob] = [member("ann"), member("bob")];
    bob.receive(ann.set({ salary: "90000", title: "clerk", room: "7" }, 10));
    ann.receive(bob.set({ salary: "1" }, 20));
    bob.receive([...ann.redact(30), ...ann.set({ title: undefined }, 40)]);
    bob.receive(ann.set({ phone: "12" }, 50));
    expect([...bob.state.erasures.of({ ...keyRef, type: "redacted" })]).toEqual([]);
    expect(bob.erased().map(({ values }) => values)).toEqual([["clerk"], ["90000"]]);
  });

  test("of two fields that arrives before the replacing write keeps the undo of each", () => {
    const [ann, bob, cat] = [member("ann"), member("bob"), member("cat")];
    const first = ann.set({ salary: "90000", bonus: "500", title: "clerk" }, 10);
    for (const other of [bob, cat]) other.receive(first);
    const unset = bob.set({ salary: undefined, bonus: undefined }, 20);
    ann.receive(unset);
    cat.receive([...ann.redact(30), ...unset]);
    expect(cat.erased().map(({ values }) => values.toSorted())).toEqual([["500", "90000"]]);
  });

  test("sets aside no value that another member wrote at the same moment", () => {
    const [ann, bob] = [member("ann"), member("bob")];
    const [ofAnn, ofBob] = [ann.set({ salary: "1" }, 10), bob.set({ salary: "2" }, 10)];
    ann.receive(ofBob);
    bob.receive(ofAnn);
    const redactions = [...ann.redact(30), ...bob.redact(30)];
    for (const node of [ann, bob]) {
      node.receive(redactions);
      expect(stored(node)).toEqual(shown(node));
      expect([...node.state.erasures.of({ ...keyRef, type: "redacted" })]).toEqual([]);
    }
  });

  test("is accepted by a member that never had the value", () => {
    const [ann, bob, cat] = [member("ann"), member("bob"), member("cat")];
    cat.receive(ann.set({ title: "clerk" }, 5));
    ann.set({ salary: "90000" }, 10);
    ann.receive(bob.set({ salary: "1" }, 20));
    cat.receive([...ann.redact(30), ...ann.set({ room: "7" }, 40)]);
    expect([stored(cat), cat.erased()]).toEqual([["7", "clerk"], []]);
  });

  test("keeps the hold of a value that was replaced unseen, and the marks of its entry", () => {
    const [ann, bob, cat] = [member("ann"), member("bob"), member("cat")];
    ann.receive(cat.set({ title: "clerk" }, 5));
    ann.set({ salary: "90000", title: "boss" }, 10);
    ann.receive(bob.set({ salary: "1" }, 20));
    cat.receive(ann.redact(30));
    const holds = [ann, cat].map(({ state }) => state.history.unseen.totals().holds);
    expect([holds, ann.erased()[0]!.values]).toEqual([[1, 0], ["90000"]]);
  });

  test("after a rollback replaces no forgotten write, and is no fork", () => {
    const [ann, bob] = [member("ann"), member("bob")];
    bob.receive(ann.set({ salary: "90000" }, 10));
    const snapshot = copyOf(ann.store);
    const forgotten = ann.set({ title: "clerk" }, 13);
    const restored = member("ann", { store: snapshot, seed: 2 });
    restored.receive(bob.set({ salary: undefined }, 20));
    const redaction = restored.redact(30);
    bob.receive([...redaction, ...forgotten]);
    restored.receive(redaction);
    expect([redaction.length, shown(bob), bob.state.commits.forks]).toEqual([1, ["clerk"], 0]);
    expect(restored.state.author.writer).toEqual(ann.state.author.writer);
  });

  test("is signed again with the other writes of a clock that was ahead", () => {
    const [ann, bob] = [member("ann"), member("bob")];
    bob.receive(ann.set({ salary: "90000" }, 10));
    ann.state.author.renewWriter();
    ann.store.transaction((tx) => ann.state.author.forgetFormerWriters(tx));
    ann.set({ salary: "1" }, 3_600_000, false);
    ann.redact(3_601_000, false);
    const moves = ann.state.author.unshared.move({ aheadMs: 3_000_000, nowMs: wallMs + 700_000 });
    bob.catchUp(ann);
    expect([moves.length, stored(bob), bob.state.commits.forks]).toEqual([1, ["1"], 0]);
  });

  test("gets a timestamp of its own beside that of another record", () => {
    const [ann, bob] = [member("ann"), member("bob")];
    const both = (node: typeof ann, fields: Fields, atMs: number) =>
      node.write([change(node.state, fields), change(node.state, fields, "joe")], atMs);
    bob.receive(both(ann, { salary: "90000" }, 10));
    ann.receive(both(bob, { salary: "1" }, 20));
    const joe = redactionsOf(
      [...ann.state.live(recordKeyRef(ns, "joe"))],
      ann.state.erasures.author,
    );
    bob.receive([...ann.redact(30), ...ann.write(joe, 30)]);
    expect([stored(bob), stored(bob, "joe"), bob.state.commits.forks]).toEqual([["1"], ["1"], 0]);
  });

  test("yields to a write that came between its plan and its turn", () => {
    const [ann, bob] = [member("ann"), member("bob")];
    ann.set({ salary: "90000" }, 10);
    ann.receive(bob.set({ salary: "2" }, 20));
    const planned = redactionsOf([...ann.state.live(keyRef)], ann.state.erasures.author);
    ann.set({ title: "clerk" }, 30);
    expect([planned.length, ann.write(planned, 40), shown(ann)]).toEqual([1, [], ["2", "clerk"]]);
  });
});

test("a latecomer's history lacks a field that was removed earlier, in whatever order it arrives", () => {
  const [ann, bob, cat] = [member("ann"), member("bob"), member("cat", { grantedMs: 100 })];
  const first = ann.set({ salary: "90000", title: "clerk" }, 10);
  bob.receive(first);
  bob.set({ salary: undefined }, 20);
  cat.receive([...first, ...bob.set({ title: "boss" }, 200)]);
  expect(cat.erased().map(({ values }) => values)).toEqual([["clerk"]]);
});

describe("a node", () => {
  const set = ({ node, state }: TestNode, fields: Fields, name = key) =>
    node.write(ns, [change(state, fields, name)]);

  test("redacts when it hears of the change, and no watcher notices", async () => {
    const [ann, bob] = [startNode("ann"), startNode("bobby")];
    await set(ann, { salary: "90000", title: "clerk" });
    await ann.clock.sleep(10);
    await set(bob, { salary: "1" });
    const options = { prefix: "", types: undefined, cursor: "0" };
    const events: string[] = [];
    const watching = (async () => {
      for await (const page of watchKeys(bob, ns, options, new AbortController().signal)) {
        events.push(...page.map(({ data }) => JSON.parse(data).key));
        if (events.includes("last")) return;
      }
    })();
    await meet(ann, bob);
    await until(() => stored(bob).join() === "1,clerk");
    await set(bob, { done: "yes" }, "last");
    await watching;
    expect(events).toEqual([key, key, "last"]);
  });

  test("redacts a busy record once a minute, and another one at once", async () => {
    const [ann, bob] = [startNode("ann"), startNode("bobby")];
    await meet(ann, bob);
    await set(ann, { salary: "90000" }, "calm");
    let changes = 0;
    ann.node.onChange(() => changes++, ns);
    for (let round = 0; round < 60; round++) {
      await set(round % 2 === 0 ? ann : bob, { turn: String(round) });
      await ann.clock.sleep(5_000);
    }
    // In 5 minutes, each node has at most 6 short pauses and 5 of a minute.
    expect(changes).toBeLessThanOrEqual(60 + 2 * 11);
    await set(bob, { salary: undefined }, "calm");
    await until(() => stored(bob, "calm").length === 0, 3_000);
    await until(() => stored(bob).join() === "59", 62_000);
    // After a quiet time, the pauses start short again.
    await ann.clock.sleep(130_000);
    for (const [at, node] of [ann, bob, ann].entries()) {
      await set(node, { turn: `again ${at}` });
      await until(() => stored(bob).join() === `again ${at}`, 4_000);
    }
  });

  test("redacts what an earlier run has left, and retries while it may not write", async () => {
    const [ann, bob] = [member("ann"), member("bob")];
    const names = Array.from({ length: 70 }, (_, number) => `key-${number}`);
    const all = ({ state }: typeof ann, salary: string) => ({
      namespace: ns,
      entries: names.map((name) => change(state, { salary }, name)),
    });
    ann.state.author.write([all(ann, "90000")], wallMs);
    bob.state.author.write([all(bob, "1")], wallMs + 10);
    ann.catchUp(bob);
    let refusals = 2;
    const write = async (_: string, entries: readonly Write[]): Promise<bigint> => {
      if (refusals-- > 0) throw new Error("access has ended");
      return ann.state.author.write([{ namespace: ns, entries }], wallMs + 20)[0]!.stamp;
    };
    const { clock, log } = startNode("host");
    const replication = { write, onChange: () => () => undefined };
    const redactor = new Redactor({ clock, log, state: ann.state, replication });
    await until(() => names.every((name) => stored(ann, name).join() === "1"));
    redactor.stop();
  });
});

describe("a redactor", () => {
  function start({ state }: { state: StateWithHistory }) {
    const { clock, log } = startNode("host");
    const sleep = vi.fn<Clock["sleep"]>((...words) => clock.sleep(...words));
    const debug = vi.fn<Log["debug"]>();
    const write = vi.fn<Replication["write"]>(async () => 0n);
    let notify!: (keys: readonly KeyRef[]) => void;
    const redactor = new Redactor({
      clock: Object.assign(Object.create(clock), { sleep, monotonicMs: () => clock.monotonicMs() }),
      log: { ...log, debug },
      state,
      replication: {
        write,
        onChange: (listener) => ((notify = listener), () => undefined),
      },
    });
    onTestFinished(() => redactor.stop());
    return { clock, sleep, debug, write, notify };
  }

  test("sets no timer without records, and one for a burst of changes", () => {
    const ann = member("ann");
    ann.write([counterAdd("visits", 1n)], 10);
    const { sleep, notify } = start(ann);
    notify([counterKeyRef(ns, "visits"), { ...registerKeyRef(ns, key), type: keyRef.type }]);
    expect(sleep).not.toHaveBeenCalled();
    for (let count = 0; count < 3; count++) notify([keyRef]);
    expect(sleep).toHaveBeenCalledOnce();
  });

  test("writes nothing while no value is replaced, and then without a pause", async () => {
    const [ann, bob] = [member("ann"), member("bob")];
    ann.set({ salary: "90000" }, 10);
    const { clock, write, notify } = start(ann);
    for (let second = 0; second < 20; second++) {
      notify([keyRef]);
      await clock.sleep(1_000);
    }
    expect(write).not.toHaveBeenCalled();
    ann.receive(bob.set({ salary: "1" }, 20));
    notify([keyRef]);
    await until(() => write.mock.calls.length > 0, 1_500);
  });

  test("pauses before it reads a failing store again", () => {
    const ann = member("ann");
    const broken = (): never => {
      throw new Error("the disk has failed");
    };
    vi.spyOn(ann.store, "range").mockImplementationOnce(broken).mockImplementationOnce(broken);
    const { sleep, debug } = start(ann);
    expect([debug.mock.calls.length, sleep.mock.calls.length]).toEqual([1, 1]);
  });
});
