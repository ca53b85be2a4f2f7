import { describe, expect, test, vi } from "vitest";
import type { RangeOptions } from "../../../src/core/ports.ts";
import { counterDelete, getCounter, sharedCounterAdd, sumMax } from "../../../src/crdt/counter.ts";
import { logAppend, logDelete, logKeyRef, logPages } from "../../../src/crdt/log.ts";
import { entryKeyPrefix } from "../../../src/state/storage/tables.ts";
import { meet, startNode, type TestNode, until } from "../../support/test-node.ts";

const ns = "default";
const add = ({ node }: TestNode, by: bigint, key = "c", signal?: AbortSignal): Promise<bigint> =>
  node.write(ns, [sharedCounterAdd(key, by)], signal);
const valueOf = ({ state }: TestNode, key = "c"): bigint | undefined =>
  getCounter(state, ns, key)?.value;
const codesOf = async (writes: readonly Promise<bigint>[]): Promise<unknown[]> =>
  (await Promise.allSettled(writes)).map((each) => each.status === "rejected" && each.reason.code);

describe("concurrent additions to a counter", () => {
  test("share one entry for each key, which reaches other members", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    await meet(a, b);
    await add(a, 1_000n);
    const stamps = await Promise.all(
      Array.from({ length: 50 }, () => [add(a, 3n), add(a, 7n, "d"), add(a, -1n)]).flat(),
    );
    expect(new Set(stamps).size).toBe(2); // A batch takes 128 writes.
    expect([valueOf(a), valueOf(a, "d")]).toEqual([1_100n, 350n]);
    await until(() => valueOf(b) === 1_100n && valueOf(b, "d") === 350n);
  });

  test("are acknowledged only once they are on disk", async () => {
    const a = startNode("a");
    const release = a.store.hold();
    const acknowledged = vi.fn<() => void>();
    const written = [add(a, 1n), add(a, 2n)].map((each) => each.then(acknowledged));
    await until(() => valueOf(a) === 3n);
    expect(acknowledged).not.toHaveBeenCalled();
    release();
    await Promise.all(written);
  });

  test("overflow one by one, be it the first of them or a later one", async () => {
    const a = startNode("a");
    await add(a, sumMax - 5n);
    const codes = await codesOf([6n, 2n, 4n, -10n, 3n, 1n].map((by) => add(a, by)));
    expect(codes).toEqual(["OVERFLOW", false, "OVERFLOW", false, false, "OVERFLOW"]);
    expect(valueOf(a)).toBe(sumMax - 10n);
  });

  test("leave out one that is aborted while it waits", async () => {
    const [a, aborter] = [startNode("a"), new AbortController()];
    const codes = codesOf([add(a, 1n, "c", aborter.signal), add(a, 10n), add(a, 100n)]);
    aborter.abort();
    expect(await codes).toEqual(["ABORTED", false, false]);
    expect(valueOf(a)).toBe(110n);
  });

  test("all fail if the store does, and count nothing", async () => {
    const a = startNode("a");
    await add(a, 1n);
    a.store.failAfter(0);
    expect(await codesOf([add(a, 10n), add(a, 100n)])).not.toContain(false);
    expect(valueOf(a)).toBe(1n);
  });

  test("stay on their side of a deletion", async () => {
    const a = startNode("a");
    const remove = (): Promise<bigint> => a.node.write(ns, [counterDelete("c")]);
    await Promise.all([add(a, 1n), add(a, 2n), remove(), add(a, 10n), add(a, 20n)]);
    expect(valueOf(a)).toBe(30n);
  });
});

describe("concurrent appends to a log", () => {
  const append = ({ node }: TestNode, key: string, byte: number): Promise<bigint> =>
    node.write(ns, [logAppend(key, { kind: "bytes", bytes: Uint8Array.of(byte) })]);
  const bytesOf = ({ state }: TestNode, key: string): unknown[] =>
    [...logPages(state, logKeyRef(ns, key), { items: 100, bytes: 1_000 })]
      .flat()
      .map(({ body }) => body[1]);

  test("each get the epoch of their own log, also from another member's deletion", async () => {
    const [a, b] = [startNode("a"), startNode("b")];
    await meet(a, b);
    await Promise.all([append(a, "deleted", 0), append(a, "kept", 0)]);
    await until(() => bytesOf(b, "deleted").length === 1);
    await b.node.write(ns, [logDelete("deleted")]);
    await until(() => bytesOf(a, "deleted").length === 0);
    await Promise.all([1, 2].flatMap((at) => [append(a, "deleted", at), append(a, "kept", at)]));
    await append(a, "deleted", 3);
    expect([bytesOf(a, "deleted"), bytesOf(a, "kept")]).toEqual([
      [1, 2, 3],
      [0, 1, 2],
    ]);
    await until(() => bytesOf(b, "deleted").join() === "1,2,3");
  });

  test("read their writer's last item once, and never the start of the log, where removed rows gather", async () => {
    const a = startNode("a");
    await append(a, "log", 0);
    const reads: RangeOptions[] = [];
    const transaction = a.store.transaction.bind(a.store);
    vi.spyOn(a.store, "transaction").mockImplementation((work) =>
      transaction((tx) => {
        const range: typeof tx.range = (options) => (reads.push(options), tx.range(options));
        return work({
          get: tx.get.bind(tx),
          put: tx.put.bind(tx),
          remove: tx.remove.bind(tx),
          range,
        });
      }),
    );
    await Promise.all([1, 2, 3, 4].map((at) => append(a, "log", at)));
    const items = entryKeyPrefix(logKeyRef(ns, "log"), "items").toHex();
    const ofItems = reads.filter(({ from }) => from.toHex().startsWith(items));
    // One read makes the entries, and one applies them.
    expect(ofItems.map(({ reverse }) => reverse)).toEqual([true, true]);
  });
});
