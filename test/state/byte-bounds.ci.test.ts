/** Pages and transactions end by their bytes, and a write costs only its own readers. */
import { expect, onTestFinished, test, vi } from "vitest";
import {
  listRegisterNames,
  listRegisters,
  listRegistersOfAnySize,
  registerKeyRef,
} from "../../src/crdt/register.ts";
import { listMultiValues, multiValueWrite } from "../../src/crdt/multi-value.ts";
import { LocalReplica } from "../../src/reconciliation/local-replica.ts";
import { ReceivedEntries } from "../../src/reconciliation/transfer.ts";
import { eachChangeAfter, followChanges } from "../../src/state/change-feed.ts";
import { withLifetime } from "../../src/state/format/extensions.ts";
import { BatchRecord } from "../../src/state/storage/batch-log.ts";
import type { Page } from "../../src/state/storage/list-keys.ts";
import type { KeyRef } from "../../src/state/storage/tables.ts";
import { WriteBatcher } from "../../src/state/writes/write-queue.ts";
import { Node, ns, text } from "../crdt/writing-node.ts";
import { steppedClock } from "../support/stepped-clock.ts";
import { register, somePeer, wallMs } from "../../harness/state.ts";

const large = "v".repeat(200_000);
const keys = Array.from({ length: 40 }, (_, at) => `k${100 + at}`);
const all = { prefix: "", limit: 1_000 };

function withLargeValues(): Node {
  const node = new Node("ann");
  node.write(...keys.map((key) => register(key, large)));
  return node;
}

function pagesOf<T>(list: (after: string | undefined) => Page<T>): T[][] {
  const pages = [list(undefined)];
  while (pages.at(-1)!.next !== undefined) pages.push(list(pages.at(-1)!.next));
  return pages.map(({ items }) => items);
}

function spyOnEntries() {
  const reads = vi.spyOn(BatchRecord.prototype, "entry");
  onTestFinished(() => reads.mockRestore());
  return reads;
}

test("listings of large values have short pages, which together have every key", () => {
  const node = withLargeValues();
  const { state } = node;
  node.write(...keys.map((key) => multiValueWrite(state, ns, key, text(large))));
  for (const list of [listRegisters, listMultiValues]) {
    const pages = pagesOf<{ key: string }>((after) => list(state, ns, { ...all, after }));
    expect(pages.flat().map(({ key }) => key)).toEqual(keys);
    expect(Math.max(...pages.map(({ length }) => length))).toBe(3);
  }
  expect(listRegistersOfAnySize(state, ns, all).items).toHaveLength(keys.length);
});

test("a listing of names loads only values that may have expired, and hides those that have", () => {
  const node = withLargeValues();
  node.write(
    register("k100"),
    withLifetime(register("k101", large), 10),
    withLifetime(register("k102", large), 1e6),
  );
  vi.spyOn(node.state, "nowMs").mockReturnValue(wallMs + 1_000);
  const reads = spyOnEntries();
  const { items } = listRegisterNames(node.state, ns, all, ({ keyRef }) => keyRef.key <= "k102");
  expect(items.map(({ key }) => key)).toEqual(keys.slice(2));
  expect(reads).toHaveBeenCalledTimes(2);
});

test("a page of the feed ends with the batch that fills it, also one that is not selected", () => {
  const { state } = withLargeValues();
  const found: string[] = [];
  let pages = 0;
  const selects = ({ key }: KeyRef) => key.endsWith("0");
  for (let page = { through: 0n, isLast: false }; !page.isLast; pages++) {
    const next = state.feedPage(page.through, { selects });
    found.push(...next.changes.map(({ keyRef }) => keyRef.key));
    page = next;
  }
  expect([found, pages]).toEqual([["k100", "k110", "k120", "k130"], keys.length + 1]);
});

test("changes come about a mebibyte at a time, and only the last page is empty", () => {
  const node = withLargeValues();
  const { state } = node;
  expect(state.changesAfter(0n, 1_000)).toHaveLength(6);
  expect(Array.from(eachChangeAfter(state, 0n), ({ keyRef }) => keyRef.key)).toEqual(keys);

  // The rest of a batch that fills a page by itself has no changes.
  const before = state.revision();
  node.writeBatch(...keys.slice(0, 4).map((key) => register(key, "v".repeat(262_100))));
  node.write(register("last", "v"));
  const read = state.changesAfter(before, 4).at(-1)!.revision;
  expect(state.changesAfter(read, 1).map(({ keyRef }) => keyRef.key)).toEqual(["last"]);
});

test("a follower passes the changes of other keys without reading them, and misses none of its own", async () => {
  const node = new Node("ann");
  const { state } = node;
  const clock = steppedClock();
  const onChange = (changed: (keys: readonly KeyRef[]) => void) => {
    state.commits.listen({
      changed,
      forked: vi.fn(),
      writerRetired: vi.fn(),
      forksDetected: vi.fn(),
    });
    return () => undefined;
  };
  const query = { namespace: ns, selects: ({ key }: KeyRef) => key === "mine" };
  const pages = followChanges(
    { state, node: { onChange }, clock },
    0n,
    query,
    new AbortController().signal,
  );
  const next = async () => (await pages.next()).value!;
  await next();
  const feedPage = vi.spyOn(state, "feedPage");
  node.write(register("other", "v"));
  state.author.write([{ namespace: "elsewhere", entries: [register("mine", "v")] }], wallMs);
  expect([clock.step(), clock.step()]).toEqual([true, false]);
  expect(await next()).toMatchObject({ changes: [], through: state.revision(), isLast: true });
  expect(feedPage).not.toHaveBeenCalled();

  state.author.write([{ namespace: "elsewhere", entries: [register("mine", "w")] }], wallMs);
  node.write(register("mine", "v"), register("other", "w"));
  const reads = spyOnEntries();
  expect((await next()).changes.map(({ keyRef }) => keyRef)).toEqual([registerKeyRef(ns, "mine")]);
  expect([reads.mock.calls.length, clock.step()]).toEqual([2, false]);
});

test("deletions of large values are written a few at a time, unless they are atomic", () => {
  const { state } = withLargeValues();
  const sizesOf = (atomic: boolean): number[] => {
    const queue = new WriteBatcher<string>((namespace, key) =>
      state.replacedBytes(namespace, [register(key)]),
    );
    const queued = keys.map((key) => ({
      entry: key,
      keyId: key,
      allowsDuplicates: false,
      bytes: 10,
    }));
    queue.add(1, ns, queued, { atomic });
    return queue.flush().batches.map(({ entries }) => entries.length);
  };
  expect([sizesOf(false), sizesOf(true)]).toEqual([[2, 2, 2, 2, 2, 2], [40]]);
});

test("a session applies deletions of large values a few at a time, and all of them", () => {
  const ann = withLargeValues();
  const bob = new Node("bob");
  bob.take(ann);
  ann.write(...keys.map((key) => register(key)));
  const received = new ReceivedEntries(
    new LocalReplica(bob.state, () => undefined),
    () => 1,
    somePeer,
  );
  received.openWindow(1e6);
  received.receive({ kind: "data", parts: ann.bundles.slice(keys.length), more: false });
  const left: number[] = [];
  while (received.hasWork) {
    received.ingestSlice(wallMs);
    left.push(bob.state.valueCount(ns));
  }
  expect(left).toEqual([29, 18, 7, 0]);
});
