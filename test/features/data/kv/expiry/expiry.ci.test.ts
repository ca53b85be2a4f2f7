/** What reads, watches, hooks and undo make of a value whose lifetime has ended. */
import { expect, onTestFinished, test, vi } from "vitest";
import { simulateLifetimes } from "../../../../../sim/lifetimes.ts";
import { CoterieError } from "../../../../../src/core/errors.ts";
import { getRegister, listRegisters, registerEntry } from "../../../../../src/crdt/register.ts";
import { watchKeys } from "../../../../../src/crdt/watch.ts";
import { createReader } from "../../../../../src/features/programs/hooks/event-reader.ts";
import { DeadlineIndex } from "../../../../../src/features/data/kv/expiry/deadline-index.ts";
import { Expiry } from "../../../../../src/features/data/kv/expiry/expiry.ts";
import { planUndo } from "../../../../../src/features/data/kv/history/history.ts";
import { entryLifetime } from "../../../../../src/features/data/put-lifetime.ts";
import type { Entry } from "../../../../../src/state/format/entry.ts";
import { withLifetime } from "../../../../../src/state/format/extensions.ts";
import { timestampMs } from "../../../../../src/state/hybrid-clock.ts";
import { expiryOf } from "../../../../../src/state/lifetimes.ts";
import { createFeatureContext } from "../../../../support/feature-context.ts";

const namespace = "default";
const hourMs = 3_600_000;
const { signal } = new AbortController();
const plain = (key: string) => registerEntry(key, { kind: "text", bytes: Buffer.from("v") });
const value = withLifetime(plain("k"), hourMs);

/** Nothing deletes the value here unless the test does. */
async function nodeWithValue() {
  const context = await createFeatureContext();
  onTestFinished(() => context.stop());
  context.state.keepHistory({ ageMs: 24 * hourMs, bytes: 1e6 }, 0);
  const write = (...entries: Entry[]) => context.node.write(namespace, entries);
  const stamp = await write(value);
  return { ...context, namespace, write, stamp, expiresAt: timestampMs(stamp) + hourMs };
}

test("reads hide a value from its deadline on, except in the network's own records", async () => {
  const { node, state, expiresAt } = await nodeWithValue();
  vi.spyOn(state, "nowMs").mockReturnValue(expiresAt - 1);
  expect(getRegister(state, namespace, "k")).toMatchObject({ expiresAt });
  vi.spyOn(state, "nowMs").mockReturnValue(expiresAt);
  expect(getRegister(state, namespace, "k")).toBeUndefined();
  expect(listRegisters(state, namespace, { prefix: "", limit: 9 }).items).toEqual([]);
  await node.write("sys", [withLifetime(plain("k"), 1)]);
  expect(getRegister(state, "sys", "k")).toBeDefined();
});

test("a watch and a hook hear once of a value that is expired twice", async () => {
  const context = await nodeWithValue();
  const from = { prefix: "", types: undefined, cursor: "0" };
  const watch = watchKeys(context, namespace, from, signal);
  const options = { settings: { event: "change" }, position: "0", onSkip: () => undefined };
  const hook = createReader(context, options as unknown as Parameters<typeof createReader>[1]);
  const expectEvent = async (event: object) => {
    const page = (await watch.next()).value ?? [];
    const texts = [...page.map(({ data }) => data), ...(await hook.read(9, signal))];
    hook.confirm();
    expect(texts.map((text) => JSON.parse(text))).toMatchObject([event, event]);
  };
  await expectEvent({ deleted: false, expiresAt: context.expiresAt });
  await context.write(expiryOf(value, context.stamp));
  await expectEvent({ deleted: true });
  await context.write(expiryOf(value, context.stamp), plain("next"));
  await expectEvent({ key: "next" });
});

test.each([false, true])("undo knows when a value had expired (deleted: %s)", async (isDeleted) => {
  const place = await nodeWithValue();
  const { state, stamp, expiresAt } = place;
  const restored = { action: "restore", version: { stamp, lifetimeMs: hourMs } };
  vi.spyOn(state, "nowMs").mockReturnValue(expiresAt);
  if (isDeleted) await place.write(expiryOf(value, stamp));
  expect(planUndo(place, "k", {})).toMatchObject(restored);
  expect(planUndo(place, "k", { since: expiresAt - 1 }).action).toBe("none");
  state.author.write([{ namespace, entries: [plain("k")] }], expiresAt + 5);
  expect(planUndo(place, "k", {}).action).toBe("delete");
  expect(planUndo(place, "k", { since: expiresAt + 1 }).action).toBe("delete");
  expect(planUndo(place, "k", { since: expiresAt - 1 })).toMatchObject(restored);
});

test("a refresh replaces the reminder of its key, also after a restart", async () => {
  const { store, identity, write } = await nodeWithValue();
  new DeadlineIndex(store, identity.publicKey).follow();
  const deadlineMs = timestampMs(await write(withLifetime(plain("k"), 2 * hourMs))) + 2 * hourMs;
  const index = new DeadlineIndex(store, identity.publicKey);
  index.follow();
  expect([...index.reminders("own", 9)]).toMatchObject([{ namespace, key: "k", deadlineMs }]);
  index.remove("own", [...index.reminders("own", 9)]);
  await write(withLifetime(plain("sooner"), hourMs));
  index.follow();
  expect([...index.reminders("own", 9)]).toMatchObject([{ key: "sooner" }]);
});

test.each([
  ["STORE_FULL", 0],
  ["STORE_READ_ONLY", 0],
  ["INTERNAL", 1],
] as const)("a pass that fails with %s logs %i warnings", async (code, warnings) => {
  const context = await nodeWithValue();
  const warn = vi.spyOn(context.log, "warn");
  const transaction = vi.spyOn(context.store, "transaction").mockImplementationOnce(() => {
    throw new CoterieError(code, "refused");
  });
  const expiry = new Expiry(context);
  const running = expiry.run();
  await expect.poll(() => transaction).toHaveBeenCalled();
  expiry.stop();
  await running;
  expect(warn).toHaveBeenCalledTimes(warnings);
});

test("an author whose neighbours agree that it is behind adds that to a lifetime", async () => {
  const context = await nodeWithValue();
  for (const peer of ["one", "other"]) context.node.clocks.record(peer, hourMs);
  expect(entryLifetime({ ...context, shownAs: namespace }, 60_000)).toBeGreaterThan(hourMs);
});

// In seed 28, a corrected clock moves a write to before it was made.
test.each([1, 2, 28])("keys expire under the faults of seed %i", async (seed) => {
  const { violations, acknowledged } = await simulateLifetimes(seed, {});
  expect(violations).toEqual([]);
  expect(acknowledged).toBeGreaterThan(5);
});
