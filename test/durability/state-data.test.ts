/** What a member confirms of a state, and when it refuses to answer. */
import { expect, test, vi } from "vitest";
import { durabilityLimits } from "../../src/durability/limits.ts";
import { scopeData } from "../../src/durability/scope-data.ts";
import { stateData } from "../../src/durability/state-data.ts";
import { askEntries } from "../../src/durability/state-questions.ts";
import { systemClock } from "../../src/host/system.ts";
import type { HeldScope } from "../../src/private-namespaces/held-scope.ts";
import type { Scopes } from "../../src/private-namespaces/scopes.ts";
import type { Entry } from "../../src/state/format/entry.ts";
import { moveHorizon } from "../../src/state/storage/deletions.ts";
import { keyRefOf } from "../../src/state/storage/tables.ts";
import { openState, register, somePeer, stampOf, testWriter, wallMs } from "../../harness/state.ts";
import { memoryStore } from "../../harness/memory-store.ts";

const { signal } = new AbortController();

function newMember(name: string) {
  const store = memoryStore();
  const state = openState(store, { writer: testWriter(name) });
  const clocks = { isReady: true };
  const isReady = () => clocks.isReady;
  const data = stateData("state", { clock: systemClock, state, store, isReady });
  const write = (ms: number, ...entries: Entry[]) =>
    state.author.write([{ namespace: "default", entries }], wallMs + ms)[0]!.bundle;
  const ask = (_: string, question: Uint8Array) => data.answer(somePeer, question, signal);
  return { store, state, clocks, data, write, ask };
}

const [value, deletion] = [register("k", "v"), register("k")];

test.each<[boolean, string, Entry, horizonMs: number, valueMs?: number]>([
  [true, "a value that it has overwritten", value, 0, 11],
  [false, "a value that is newer than its own", value, 0, 9],
  [false, "a value from before its horizon", value, 11],
  [true, "a deletion from before its horizon", deletion, 11],
  [false, "a deletion as young as its horizon", deletion, 10],
  [false, "an old deletion of a value that it still has", deletion, 11, 9],
])("a member answers %s about %s", async (has, _, entry, horizonMs, valueMs?) => {
  const [ann, bob] = [newMember("ann"), newMember("bob")];
  ann.write(10, entry);
  if (valueMs !== undefined) bob.write(valueMs, value);
  moveHorizon(bob.store, stampOf(wallMs + horizonMs), 0n);
  const described = ann.data.describeKey!(keyRefOf("default", entry))!;
  expect(await askEntries((question) => bob.ask("state", question), described)).toEqual([has]);
});

test.each(["ann", "bob"] as const)("an audit waits until %s has compared clocks", async (late) => {
  const members = { ann: newMember("ann"), bob: newMember("bob") };
  const { ann, bob } = members;
  bob.state.ingest(ann.write(0, value), somePeer, wallMs);
  members[late].clocks.isReady = false;
  const snapshot = await ann.data.snapshot({ scan: false, signal });
  await expect(snapshot.audit(bob.ask)).rejects.toMatchObject({ code: "OVERLOADED" });
  members[late].clocks.isReady = true;
  expect(await snapshot.audit(bob.ask)).toMatchObject({ items: 0 });
});

test("a snapshot that is released during its audit gives no result", async () => {
  const [ann, bob] = [newMember("ann"), newMember("bob")];
  ann.write(0, value);
  const snapshot = await ann.data.snapshot({ scan: false, signal });
  const audit = snapshot.audit(bob.ask);
  snapshot.release();
  ann.write(1, value);
  await expect(audit).rejects.toMatchObject({ code: "ABORTED" });
});

test("a snapshot of which too much is overwritten during its audit moves to the present", async ({
  onTestFinished,
}) => {
  const limit = vi.spyOn(durabilityLimits as Record<string, unknown>, "overwrittenBytesMax", "get");
  onTestFinished(() => limit.mockRestore());
  limit.mockReturnValue(1);
  const [ann, bob] = [newMember("ann"), newMember("bob")];
  const entries = ["a", "b", "c"].map((key) => register(key, "v"));
  ann.write(0, ...entries);
  const snapshot = await ann.data.snapshot({ scan: false, signal });
  const audit = snapshot.audit(bob.ask);
  ann.write(1, ...entries);
  expect(await audit).toMatchObject({ items: 3 });
});

function newCopy() {
  const { state, store, clocks } = newMember("bob");
  const sync = { clocks, copy: { isReady: true }, isLeaving: false };
  const held = { id: "0a", access: "read", current: { state, store }, sync };
  const scopes = { policies: new Map(), get: (): unknown => held };
  const data = scopeData(scopes as unknown as Scopes, held as unknown as HeldScope, systemClock);
  const noEntries = () => askEntries((question) => data.answer(somePeer, question, signal), []);
  return { held, scopes, store, ask: noEntries };
}

test.each<[string, (copy: ReturnType<typeof newCopy>) => unknown]>([
  ["is still filling", ({ held }) => (held.sync.copy.isReady = false)],
  ["is set aside", ({ held }) => (held.current = { ...held.current })],
  ["is being handed off", ({ held }) => (held.sync.isLeaving = true)],
  ["is removed", ({ scopes }) => (scopes.get = () => undefined)],
])("a private copy that %s confirms nothing, even if it began to answer before", async (_, end) => {
  const copy = newCopy();
  await copy.ask();
  const flushed = vi.spyOn(copy.store, "flushed").mockImplementation(async () => void end(copy));
  for (let count = 0; count < 2; count++)
    await expect(copy.ask()).rejects.toMatchObject({ code: "CONFLICT" });
  expect(flushed).toHaveBeenCalledOnce();
});
