import { expect, test } from "vitest";
import { peerIdOf } from "../../src/core/ids.ts";
import { FirstSync } from "../../src/reconciliation/first-sync.ts";
import { saveRecency } from "../../src/reconciliation/last-sync.ts";
import { memoryStore } from "../../harness/memory-store.ts";

const keys = [1, 2, 3].map((byte) => new Uint8Array(32).fill(byte));
const [self, ann, bob] = keys.map((key) => peerIdOf(key));

function newcomer(untrusted: readonly unknown[] = []) {
  const store = memoryStore();
  const byKey = new Map(keys.map((subject, at) => [at, { kind: "member", grant: { subject } }]));
  const listeners: (() => void)[] = [];
  const roster = {
    standings: { byKey },
    onChange: (one: () => void) => listeners.push(one),
    isUntrusted: (peer: string) => untrusted.includes(peer),
  };
  const world = { wallMs: 0, admission: { isAdmitted: true, roster } };
  const clock = { wallMs: () => world.wallMs };
  const start = (hasJoined = true) =>
    new FirstSync({ store, clock, net: { self }, hasJoined, admission: world.admission } as never);
  const remove = (at: number): void => {
    byKey.get(at)!.kind = "removed";
    for (const listener of listeners) listener();
  };
  return { store, world, start, remove };
}

const session = (fields: object = {}) => ({ peer: ann, complete: true, ...fields }) as never;

test("a newcomer fills until a session has fetched everything, even if the states were never equal", () => {
  const { start } = newcomer();
  const firstSync = start();
  firstSync.onSessionEnded(session({ complete: false }), 0);
  expect([firstSync.isFilling, start().isFilling]).toEqual([true, true]);
  firstSync.onSessionEnded(session({ equal: false }), 0);
  expect([firstSync.isFilling, start().isFilling]).toEqual([false, false]);
});

test("the founder, and a store that was in sync under an earlier release, wait for nothing", () => {
  expect(newcomer().start(false).isFilling).toBe(false);
  const { store, start } = newcomer();
  saveRecency(store, { lastSync: 5_000 });
  expect(start().isFilling).toBe(false);
});

test("agreeing with another newcomer proves nothing, also after a restart", () => {
  const { store, start } = newcomer();
  start().onSessionEnded(session({ isPeerFilling: true }), 0);
  saveRecency(store, { lastSync: 5_000 });
  expect(start().isFilling).toBe(true);
});

test("the wait ends once no member is left that could have more", () => {
  const { start, remove } = newcomer();
  const firstSync = start();
  firstSync.onSessionEnded(session({ peer: bob, isPeerFilling: true }), 0);
  expect(firstSync.isFilling).toBe(true);
  remove(1);
  expect(firstSync.isFilling).toBe(false);
});

test("a roster that has not arrived whole ends no wait", () => {
  const { world, start, remove } = newcomer();
  world.admission.isAdmitted = false;
  const firstSync = start();
  remove(1);
  remove(2);
  expect(firstSync.isFilling).toBe(true);
});

test("a slow clock delays the end until sessions cover what the member had when they met", () => {
  const { world, start } = newcomer();
  const firstSync = start();
  const isFillingAt = (wallMs: number): boolean => {
    world.wallMs = wallMs;
    firstSync.onSessionEnded(session(), 180_000);
    return firstSync.isFilling;
  };
  expect([0, 119_999, 120_000].map(isFillingAt)).toEqual([true, true, false]);
});

test("an untrusted member gives a newcomer only the directory, which is all once the others are removed", () => {
  const { remove, start } = newcomer([ann]);
  const firstSync = start();
  firstSync.onSessionEnded(session({ isPeerFilling: true }), 0);
  expect(firstSync.hasDirectory).toBe(false);
  firstSync.onSessionEnded(session(), 0);
  const restarted = start();
  expect([restarted.hasDirectory, restarted.isFilling]).toEqual([true, true]);
  remove(2);
  expect(restarted.isFilling).toBe(false);
});

test("the directory is all that an untrusted newcomer waits for", () => {
  const firstSync = newcomer([self, ann]).start();
  firstSync.onSessionEnded(session(), 0);
  expect(firstSync.isFilling).toBe(false);
});
