/** Counts the work that follows each written entry. */
import { expect, onTestFinished, test, vi } from "vitest";
import { currentRecord, registerKeyRef, registerEntry } from "../../../../src/crdt/register.ts";
import { DeadlineIndex } from "../../../../src/features/data/kv/expiry/deadline-index.ts";
import { withLifetime } from "../../../../src/state/format/extensions.ts";
import { BatchRecord } from "../../../../src/state/storage/batch-log.ts";
import { type FeedSource, followChanges } from "../../../../src/state/change-feed.ts";
import type { Entry } from "../../../../src/state/format/entry.ts";
import { Quota } from "../../../../src/state/quota.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { openState, testWriter, wallMs } from "../../../../harness/state.ts";
import { memoryStore } from "../../../../harness/memory-store.ts";

const author = testWriter("here").identity.publicKey;
const plain = (key: string, text = "v") =>
  registerEntry(key, { kind: "text", bytes: Buffer.from(text) });
const hundred = (prefix: string, text?: string) =>
  Array.from({ length: 100 }, (_, at) => plain(`${prefix}${at}`, text));

function open() {
  const store = memoryStore();
  const state = openState(store);
  const write = (entries: Entry[]) =>
    state.author.write([{ namespace: "default", entries }], wallMs);
  const reads = vi.spyOn(BatchRecord.prototype, "entry");
  onTestFinished(() => reads.mockRestore());
  return { store, state, write, reads };
}

test("the index of deadlines reads no entry of a batch without lifetimes", () => {
  const { store, write, reads } = open();
  write(hundred("a"));
  write([withLifetime(plain("brief", "\t"), 1_000)]);
  const index = new DeadlineIndex(store, author);
  expect(index.follow()).toBe(false);
  expect(reads).toHaveBeenCalledTimes(1);
  expect([...index.reminders("own", 9)]).toMatchObject([{ key: "brief" }]);
});

test("it passes a long feed in steps, and finds the lifetime at its end", () => {
  const { store, write } = open();
  for (const prefix of "abcdefghijkl") write(hundred(prefix, "v".repeat(1_000)));
  write([withLifetime(plain("brief"), 1_000)]);
  const index = new DeadlineIndex(store, author);
  expect([index.follow(), index.follow()]).toEqual([true, false]);
  expect([...index.reminders("own", 9)]).toMatchObject([{ key: "brief" }]);
});

test("a follower of the feed reads and decodes each entry once", async () => {
  const { state, write, reads } = open();
  const onChange = vi.fn<FeedSource["node"]["onChange"]>(() => () => undefined);
  const source = { state, node: { onChange }, clock: systemClock };
  const query = { namespace: "default", selects: () => true, limit: 60 };
  const pages = followChanges(source, 0n, query, new AbortController().signal);
  write(hundred("a"));
  expect((await pages.next()).value!.changes).toHaveLength(60);
  expect((await pages.next()).value!.changes).toHaveLength(40);
  write([plain("last")]);
  onChange.mock.calls[0]![0]([registerKeyRef("default", "last")]);
  const [change] = (await pages.next()).value!.changes;
  expect(reads).toHaveBeenCalledTimes(101);
  expect(currentRecord(state, { ...change!, encoded: new Uint8Array(0) })?.key).toBe("last");
});

test("a budget does not parse the quota's setting for each entry", () => {
  const setting = vi.fn<() => number>(() => 1e9);
  const budget = new Quota(memoryStore(), setting).budget(author);
  setting.mockClear();
  for (const entry of hundred("a")) budget(entry, () => false);
  expect(setting).not.toHaveBeenCalled();
});
