/** When a node deletes a value with a lifetime, in virtual time. `npm run sim -- --lifetimes` has whole groups. */
import { expect, onTestFinished, test, vi } from "vitest";
import { Prng } from "../../../../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../../../../sim/engine/virtual-clock.ts";
import { registerKeyRef } from "../../../../../src/crdt/register.ts";
import { Expiry } from "../../../../../src/features/data/kv/expiry/expiry.ts";
import { type Entry, mergeClasses } from "../../../../../src/state/format/entry.ts";
import { withLifetime } from "../../../../../src/state/format/extensions.ts";
import { deadlineOf } from "../../../../../src/state/lifetimes.ts";
import { oldestDeletions } from "../../../../../src/state/storage/deletions.ts";
import { anyBody, type Write } from "../../../../../src/state/write.ts";
import { openState, register, stampOf, testWriter, wallMs } from "../../../../../harness/state.ts";
import { memoryStore } from "../../../../../harness/memory-store.ts";
import { silentLog } from "../../../../../harness/silent-log.ts";

const namespace = "default";
const minuteMs = 60_000;

/** `wallMs` is how far the node's clock is ahead, and `medianMs` how far that of its group is. */
type Situation = { members: number; neighbours: number; wallMs: number; medianMs: number };

function newNode(given: Partial<Situation> = {}) {
  const situation = { members: 2, neighbours: 1, wallMs: 0, medianMs: 0, ...given };
  const time = new VirtualTime(new Prng(1));
  const clock = new ProcessClock(time, () => wallMs + time.nowMs + situation.wallMs);
  const store = memoryStore();
  const state = openState(store);
  let onChange: (() => void) | undefined;
  const commit = (entries: Write[], atMs = wallMs + time.nowMs) => {
    state.author.write([{ namespace, entries }], atMs);
    onChange?.();
  };
  const write = vi.fn(async (_: string, entries: Write[]) => commit(entries));
  const node = {
    write,
    onChange: (listener: () => void) => ((onChange = listener), () => undefined),
    members: { all: () => Array.from({ length: situation.members }) },
    clocks: {
      medianMs: () => wallMs + time.nowMs + situation.medianMs,
      get neighbours() {
        return situation.neighbours;
      },
    },
  };
  const { identity } = testWriter("here");
  const deps = { clock, identity, log: silentLog, metrics: { count() {} }, node, state, store };
  const expiry = new Expiry(deps as unknown as ConstructorParameters<typeof Expiry>[0]);
  void expiry.run();
  onTestFinished(() => expiry.stop());
  return {
    situation,
    state,
    write,
    commit,
    collect: () => state.remove(oldestDeletions(store, Infinity)),
    put: (key: string, lifetimeMs?: number, atMs?: number) =>
      commit([withLifetime(register(key, "v"), lifetimeMs)], atMs),
    /** Runs until that time, and returns those of the keys that still have a value. */
    async keptAt(ms: number, ...keys: string[]) {
      await time.runUntil(ms);
      return keys.filter((key) => anyBody(state.live(registerKeyRef(namespace, key))));
    },
  };
}

test("each value is deleted soon after its own deadline, and not before", async () => {
  const node = newNode();
  const keys = ["1000", "2000", "3000"];
  for (const key of keys) node.put(key, Number(key));
  for (const [index, key] of keys.entries()) {
    expect(await node.keptAt(Number(key) - 1, ...keys)).toEqual(keys.slice(index));
    expect(await node.keptAt(Number(key) + 500, ...keys)).toEqual(keys.slice(index + 1));
  }
});

test("an untrusted member leaves the deletions to the others", async () => {
  const node = newNode();
  node.put("brief", 1_000);
  vi.spyOn(node.state, "isUntrusted", "get").mockReturnValue(true);
  expect(await node.keptAt(minuteMs, "brief")).toEqual(["brief"]);
  expect(node.write).not.toHaveBeenCalled();
});

test("the reminder of a value that was replaced deletes nothing", async () => {
  const node = newNode();
  const keys = ["permanent", "expired", "deleted", "extended", "collected"];
  for (const key of keys) node.put(key, 1_000);
  await node.keptAt(500);
  node.put("permanent");
  node.put("extended", 2_000);
  node.commit([register("collected")]);
  node.collect();
  node.commit([register("deleted")]);
  expect(await node.keptAt(2_000, ...keys)).toEqual(["permanent", "extended"]);
  expect(node.write.mock.calls.flatMap(([, entries]) => entries)).toMatchObject([
    { key: "expired" },
  ]);
});

test("a value that is replaced while its deletion is queued stays", async () => {
  const node = newNode();
  node.put("k", 1_000);
  node.write.mockImplementationOnce(async (_, entries) => {
    node.put("k");
    node.commit(entries);
  });
  expect(await node.keptAt(2_000, "k")).toEqual(["k"]);
  expect(node.write).toHaveBeenCalledOnce();
});

const ahead = { wallMs: minuteMs, medianMs: minuteMs };

test.each<[string, string, Partial<Situation>]>([
  ["deletes", "its neighbours confirm", ahead],
  ["deletes", "is the only one in the network", { ...ahead, neighbours: 0, members: 1 }],
  ["keeps", "no neighbour can confirm", { ...ahead, neighbours: 0 }],
  ["keeps", "its neighbours do not share", { wallMs: minuteMs }],
  ["keeps", "is not its own", { medianMs: minuteMs }],
])("a node %s a value after a jump of a clock that %s", async (outcome, _, change) => {
  const node = newNode();
  node.put("k", 20_000);
  await node.keptAt(1_000);
  Object.assign(node.situation, change);
  expect(await node.keptAt(19_000, "k")).toEqual(outcome === "keeps" ? ["k"] : []);
  expect(await node.keptAt(26_000, "k")).toEqual([]);
});

test("a node that has met nobody since its start must run for a value's whole lifetime", async () => {
  const node = newNode({ neighbours: 0 });
  node.put("long", 30_000, wallMs - minuteMs);
  node.put("short", 1_000, wallMs - minuteMs);
  expect(await node.keptAt(29_000, "short", "long")).toEqual(["long"]);
  expect(await node.keptAt(40_000, "long")).toEqual([]);
});

test("a node that meets a neighbour deletes at once what expired before its start", async () => {
  const node = newNode({ neighbours: 0 });
  node.put("k", 30_000, wallMs - minuteMs);
  expect(await node.keptAt(1_000, "k")).toEqual(["k"]);
  node.situation.neighbours = 1;
  expect(await node.keptAt(10_000, "k")).toEqual([]);
});

test.each<[string, Partial<Entry>]>([
  ["a deletion", { body: undefined }],
  ["another class", { class: mergeClasses.multiValue }],
  ["another type", { type: "lease" }],
  ["another field of the same size", { extensions: Uint8Array.of(10, 6, 0, 0, 0, 0, 0, 1) }],
  ["a field of another size", { extensions: Uint8Array.of(9, 7, 0, 0, 0, 0, 0, 0, 1) }],
])("%s has no deadline", (_, change) => {
  const value = withLifetime(register("k", "v"), 1);
  expect(deadlineOf(namespace, value, stampOf(wallMs))).toBe(wallMs + 1);
  expect(deadlineOf(namespace, { ...value, ...change }, stampOf(wallMs))).toBeUndefined();
});
