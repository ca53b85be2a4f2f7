/** What a node writes itself: its chain of headers, its nonce, and what is left of a write that failed half-way. */
import { describe, expect, onTestFinished, test } from "vitest";
import { sha256 } from "../../../src/core/identity.ts";
import { limits } from "../../../src/core/limits.ts";
import type { Store } from "../../../src/core/ports.ts";
import { openStore } from "../../../src/host/store/store.ts";
import { type VerifiedBundle, verifyBundle } from "../../../src/state/format/bundle.ts";
import { stateHash } from "../../../src/state/storage/fingerprints.ts";
import { zeroHash } from "../../../src/state/format/header.ts";
import { checkWritable } from "../../../src/state/writes/local-writes.ts";
import type { State } from "../../../src/state/state.ts";
import { getRegister } from "../../../src/crdt/register.ts";
import { codedError } from "../../support/coded-error.ts";
import { failingStore } from "../../support/failing-store.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { checkTables } from "../check-tables.ts";
import {
  dump,
  makeBatch,
  network,
  openState,
  register,
  somePeer,
  stampOf,
  testWriter,
  wallMs,
} from "../../../harness/state.ts";

function open(): Store {
  const store = openStore(temporaryFolder());
  onTestFinished(() => store.close());
  return store;
}

/** Writes one key in each of the namespaces, in one transaction. */
function write(state: State, namespaces: readonly string[], ms = wallMs): VerifiedBundle[] {
  const batches = namespaces.map((namespace, index) => ({
    namespace,
    entries: [register(`key ${index}`, `at ${ms}`)],
  }));
  return state.author.write(batches, ms).map(({ bundle }) => verifyBundle(bundle, network));
}

describe("the headers of a writer", () => {
  test("count and chain in each namespace, across transactions and restarts", () => {
    const store = open();
    const headers: VerifiedBundle[] = [];
    for (let round = 0; round < 4; round++) {
      const state = openState(store, { random: seededRandom(round) });
      headers.push(...write(state, ["a", "b", "a"]), ...write(state, ["a"]));
    }
    for (const namespace of ["a", "b"]) {
      const chain = headers.filter(({ header }) => header.namespace === namespace);
      expect(chain).toHaveLength(namespace === "a" ? 12 : 4);
      let prev: Uint8Array = zeroHash;
      for (const [index, { header, hash }] of chain.entries()) {
        expect(header.seq).toBe(BigInt(index + 1));
        expect(header.prev.toHex()).toBe(prev.toHex());
        prev = hash;
      }
    }
    const stamps = headers.map(({ header }) => header.stamp);
    expect(stamps).toEqual(stamps.toSorted((x, y) => (x < y ? -1 : 1)));
    expect(new Set(stamps).size).toBe(stamps.length);
    expect(new Set(headers.map(({ writer }) => writer.toHex())).size).toBe(1);
    checkTables(store, [headers[0]!.writer.toHex()]);
  });

  test("are remembered by their place when nothing of them lives any more", () => {
    const store = open();
    const state = openState(store);
    const first = write(state, ["a"])[0]!;
    const second = write(state, ["a"])[0]!;
    expect(state.valueCount("a")).toBe(1);
    const kept = dump(store).filter((row) => row.startsWith("0f"));
    expect(kept).toHaveLength(2);
    for (const { hash } of [first, second]) {
      expect(kept.some((row) => row.includes(hash.toHex()))).toBe(true);
    }
    // of others only what lives
    const alice = testWriter("alice");
    for (const ms of [1, 2]) {
      const entries = [register("k", String(ms))];
      const batch = makeBatch({ writer: alice, seq: 1n, stamp: stampOf(wallMs + ms), entries });
      state.ingest(batch.bundle(), somePeer, wallMs);
    }
    expect(dump(store).filter((row) => row.startsWith("0f"))).toHaveLength(3);
  });
});

describe("the nonce of a writer", () => {
  const nonceOf = (state: State): string => state.author.writer.subarray(32).toHex();

  test("stays while the store lies where it was, and is a new one where it was copied to", () => {
    const store = open();
    const first = openState(store, { random: seededRandom(1), origin: "here" });
    const nonce = nonceOf(first);
    write(first, ["a"]);
    expect(nonceOf(openState(store, { random: seededRandom(2), origin: "here" }))).toBe(nonce);
    const moved = openState(store, { random: seededRandom(3), origin: "there" });
    expect(nonceOf(moved)).not.toBe(nonce);
    expect(nonceOf(openState(store, { random: seededRandom(4), origin: "there" }))).toBe(
      nonceOf(moved),
    );
    const [after] = write(moved, ["a"]);
    expect(after!.header).toMatchObject({ seq: 1n, prev: new Uint8Array(32) });
    // back where it came from it is a copy again
    const back = openState(store, { random: seededRandom(5), origin: "here" });
    expect([nonce, nonceOf(moved)]).not.toContain(nonceOf(back));
  });

  test("is not the author's only one: what was written under the old one counts as before", () => {
    const store = open();
    write(openState(store, { random: seededRandom(1) }), ["a"]);
    const moved = openState(store, { random: seededRandom(2), origin: "there" });
    expect(getRegister(moved, "a", "key 0")?.author).toBe(testWriter("here").identity.peer);
    const [after] = write(moved, ["a"]);
    expect(getRegister(moved, "a", "key 0")?.stamp).toBe(after!.header.stamp);
  });

  test("a store that a newer program wrote is refused by a code", async () => {
    const store = open();
    openState(store);
    const key = Uint8Array.from(Buffer.concat([Buffer.of(8), Buffer.from("schema")]));
    store.transaction((tx) => tx.put(key, Uint8Array.of(0, 99)));
    await codedError(() => openState(store), "STORE_VERSION");
  });
});

describe("a fork", () => {
  const alice = testWriter("alice");
  const prev = sha256(Buffer.from("before"));

  function forksOf(
    headers: readonly { seq: bigint; stamp: bigint; namespace?: string; writer?: typeof alice }[],
  ): { forks: number; told: number; live: number } {
    const store = open();
    const state = openState(store);
    let told = 0;
    state.commits.listen({
      changed: () => {},
      writerRetired: () => {},
      forksDetected: () => {},
      forked: (author) => {
        expect(author).toBe(alice.identity.peer);
        told++;
      },
    });
    for (const [index, position] of headers.entries()) {
      const entries = [register(`key ${index}`), register(`other ${index}`)];
      const options = {
        writer: alice,
        prev: position.seq === 1n ? zeroHash : prev,
        entries,
        ...position,
      };
      const batch = makeBatch(options);
      for (const bundle of [batch.bundle([0]), batch.bundle([1]), batch.bundle()]) {
        state.ingest(bundle, somePeer, wallMs);
      }
    }
    expect(openState(store).commits.forks).toBe(state.commits.forks);
    checkTables(store, []);
    return { forks: state.commits.forks, told, live: stateHash(state).entries };
  }

  const [one, two] = [stampOf(wallMs, 1), stampOf(wallMs, 2)];

  test("is two headers at one sequence number, and both sets of entries live", () => {
    expect(
      forksOf([
        { seq: 2n, stamp: one },
        { seq: 2n, stamp: two },
      ]),
    ).toEqual({
      forks: 1,
      told: 1,
      live: 4,
    });
  });

  test("is two headers at one stamp", () => {
    expect(
      forksOf([
        { seq: 1n, stamp: one },
        { seq: 2n, stamp: one },
      ]).forks,
    ).toBe(1);
  });

  test("is not two headers in order, of two namespaces or of two nonces", () => {
    expect(
      forksOf([
        { seq: 1n, stamp: one },
        { seq: 2n, stamp: two },
      ]).forks,
    ).toBe(0);
    expect(
      forksOf([
        { seq: 1n, stamp: one },
        { seq: 1n, stamp: one, namespace: "b" },
      ]).forks,
    ).toBe(0);
    const again = testWriter("alice", 2);
    expect(
      forksOf([
        { seq: 1n, stamp: one },
        { seq: 1n, stamp: one, writer: again },
      ]).forks,
    ).toBe(0);
  });

  test("is not made by this node once it knows that a copy of it used its next place", () => {
    const store = open();
    const state = openState(store);
    const here = { identity: testWriter("here").identity, nonce: state.author.writer.slice(32) };
    const copy = makeBatch({
      writer: here,
      entries: [register("by the copy")],
      stamp: stampOf(wallMs - 1),
    });
    state.ingest(copy.bundle(), somePeer, wallMs);
    write(state, ["default"]);
    expect(state.commits.forks).toBe(0);
    expect(openState(store).author.writer).toEqual(state.author.writer);
    expect(state.author.writer.slice(32).toHex()).not.toBe(here.nonce.toHex());
  });
});

describe("a write that the store refuses half-way", () => {
  test("leaves nothing behind in store or memory, wherever it broke off", async () => {
    const inner = open();
    const store = failingStore(inner);
    const state = openState(store);
    const told: string[] = [];
    state.commits.listen({
      changed: (keys) => {
        told.push(`changed ${keys.map(({ namespace, key }) => `${namespace}/${key}`).join()}`);
      },
      forked: () => told.push("forked"),
      writerRetired: () => told.push("closed"),
      forksDetected: () => told.push("fork records"),
    });
    write(state, ["a", "b"]);
    store.failAfter(undefined);
    told.length = 0;
    const before = dump(inner);
    let refused = 0;
    for (let writes = 0; ; writes++) {
      store.failAfter(writes);
      try {
        write(state, ["a", "new", "a"], wallMs + 1);
        break;
      } catch (error) {
        expect(error).toMatchObject({ code: "STORE_FULL" });
        refused++;
      }
      expect(dump(inner)).toEqual(before);
      expect(state.namespaces()).toEqual(["a", "b"]);
      expect(told).toEqual([]);
      expect(state.valueCount("new")).toBe(0);
    }
    expect(refused).toBeGreaterThan(25);
    expect(told).toEqual(["changed a/key 0,new/key 1,a/key 2"]);
    store.failAfter(undefined);
    const [next] = write(state, ["a"], wallMs + 2);
    expect(next!.header.seq).toBe(4n);
    checkTables(inner, [state.author.writer.toHex()]);
    const [after] = write(openState(inner), ["new"], wallMs);
    expect(after!.header.seq).toBe(2n);
    expect(after!.header.stamp).toBeGreaterThan(next!.header.stamp);
  });

  test("so does a bundle of another's, and it is taken the next time", () => {
    const inner = open();
    const store = failingStore(inner);
    const state = openState(store);
    const alice = testWriter("alice");
    const before = dump(inner);
    const stamp = stampOf(wallMs + 30_000);
    const entries = [register("x"), register("y"), register("z")];
    const bundle = makeBatch({ writer: alice, stamp, entries }).bundle();
    const forged = makeBatch({ writer: alice, stamp, entries: [register("w")] }).bundle();
    const bundles = [bundle, forged].map((bytes) => verifyBundle(bytes, network));
    for (let writes = 0; ; writes++) {
      store.failAfter(writes);
      try {
        state.apply(bundles);
        break;
      } catch (error) {
        expect(error).toMatchObject({ code: "STORE_FULL" });
      }
      expect(dump(inner)).toEqual(before);
      expect([stateHash(state).entries, state.commits.forks, state.clock.leadMs(wallMs)]).toEqual([
        0, 0, 0,
      ]);
    }
    expect([stateHash(state).entries, state.commits.forks, state.clock.leadMs(wallMs)]).toEqual([
      4, 1, 30_000,
    ]);
    checkTables(inner, []);
  });
});

describe("namespaces", () => {
  test("are accepted from peers and refused to local writes beyond the limit", () => {
    const state = openState(memoryStore());
    const names = Array.from({ length: limits.namespacesMax }, (_, index) => `n${index}`);
    const entries = [register("k", "v")];
    const bundleOf = (namespace: string): Uint8Array =>
      makeBatch({ writer: testWriter("alice"), namespace, entries }).bundle();
    const results = state.ingestAll(names.slice(1).map(bundleOf), somePeer, wallMs);
    expect(results.every(({ applied }) => applied === 1)).toBe(true);
    expect(() => checkWritable("one-more", state)).not.toThrow();
    write(state, ["n0"]);
    expect(() => checkWritable("one-more", state)).toThrow(/1024 namespaces/);
    for (const name of ["n0", "default"]) expect(() => checkWritable(name, state)).not.toThrow();
    expect(state.ingest(bundleOf("one-more"), somePeer, wallMs).applied).toBe(1);
    expect(state.namespaces()).toEqual([...names, "one-more"].toSorted());
  });

  test("are forgotten once all their keys are deleted", () => {
    const store = open();
    const state = openState(store);
    write(state, ["a", "b"]);
    state.author.write([{ namespace: "a", entries: [register("key 0")] }], wallMs);
    expect([state.namespaces(), state.valueCount("a")]).toEqual([["b"], 0]);
    write(state, ["a"]);
    expect([state.namespaces(), state.valueCount("a")]).toEqual([["a", "b"], 1]);
    checkTables(store, [state.author.writer.toHex()]);
  });

  test("of which some begin like others are kept apart", () => {
    const store = open();
    const state = openState(store);
    const names = ["a", "a-", "a-b", "ab", "a0", "b"].filter((name) => !name.endsWith("-"));
    write(state, names);
    for (const name of names) expect(state.valueCount(name)).toBe(1);
    expect(openState(store).namespaces()).toEqual(names.toSorted());
    checkTables(store, [state.author.writer.toHex()]);
  });
});
