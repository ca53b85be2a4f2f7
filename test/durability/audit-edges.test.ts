/** Audits of a state that changes or is large, and what `sync` makes of audits that do not end. */
import { expect, test } from "vitest";
import { CoterieError } from "../../src/core/errors.ts";
import type { StoreReader } from "../../src/core/ports.ts";
import { logAppend, logDelete } from "../../src/crdt/log.ts";
import { Obstacle } from "../../src/durability/data-set.ts";
import { durabilityLimits } from "../../src/durability/limits.ts";
import { answerQuestion } from "../../src/durability/state-questions.ts";
import { StateSnapshot } from "../../src/durability/state-snapshot.ts";
import { systemClock } from "../../src/host/system.ts";
import type { State } from "../../src/state/state.ts";
import {
  makeBatch,
  openState,
  register,
  somePeer,
  stampOf,
  testWriter,
  wallMs,
} from "../../harness/state.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { Group, type Member } from "./group.ts";

function stateWith(keys: readonly string[]): State {
  const state = openState(memoryStore());
  state.author.write(
    [{ namespace: "default", entries: keys.map((key) => register(key, "v")) }],
    wallMs,
  );
  return state;
}

/** Also returns the size of each question. */
async function audit(snapshot: StateSnapshot, member: StoreReader = memoryStore()) {
  const questions: number[] = [];
  const { items } = await snapshot.audit((question) => {
    questions.push(question.length);
    return answerQuestion(member, question, async () => undefined);
  });
  return { items, questions };
}

test("an old entry that arrives after the snapshot is no part of it", async () => {
  const ann = stateWith(["a"]);
  const snapshot = new StateSnapshot(ann, systemClock);
  const late = {
    writer: testWriter("cat"),
    stamp: stampOf(wallMs - 1),
    entries: [register("b", "v")],
  };
  expect(ann.ingest(makeBatch(late).bundle(), somePeer, wallMs).applied).toBe(1);
  expect(await audit(snapshot)).toMatchObject({ items: 1 });
});

test("entries with long keys are asked about in questions of a bounded size", async () => {
  const keys = Array.from({ length: 100 }, (_, at) => `${at}`.padEnd(1_000, "k"));
  const { items, questions } = await audit(new StateSnapshot(stateWith(keys), systemClock));
  expect(items).toBe(keys.length);
  expect(Math.max(...questions)).toBeLessThan(durabilityLimits.questionBytes + 2_000);
});

function pair() {
  const [ann, bob] = new Group(2).members as [Member, Member];
  ann.put("a");
  ann.sendTo(bob);
  return { ann, bob };
}

test("a snapshot stays at its moment, however late it is audited", async () => {
  const { ann, bob } = pair();
  const { signal } = new AbortController();
  const snapshot = await ann.data.snapshot({ scan: false, signal });
  ann.put("later");
  const audited = snapshot.audit((_, question) => bob.data.answer(ann.peer, question, signal));
  expect(await ann.group.finish(audited)).toMatchObject({ items: 0 });
});

test("a member that has replaced very many entries by one lacks nothing", async () => {
  const [ann, bob] = [openState(memoryStore()), stateWith(["other"])];
  const item = logAppend("log", { kind: "bytes", bytes: new Uint8Array(1) });
  const batch = { namespace: "default", entries: Array.from({ length: 128 }, () => item) };
  const count = durabilityLimits.missingItemsMax / batch.entries.length + 1;
  ann.author.write(
    Array.from({ length: count }, () => batch),
    wallMs,
  );
  bob.author.write([batch, { namespace: "default", entries: [logDelete("log")] }], wallMs + 1);
  expect(await audit(new StateSnapshot(ann, systemClock), bob.signed)).toMatchObject({ items: 0 });
});

test("sync waits for a named member that gives a reason, even if there is nothing to send", async () => {
  const [ann, bob] = new Group(2).members as [Member, Member];
  bob.data.answer = () => Promise.reject(new Obstacle("filling"));
  expect(await ann.sync({ copies: 0, members: [bob.peer] })).toMatchObject({ outcome: "timeout" });
});

test("sync waits for a member that has everything, but has not said what it offers", async () => {
  const { ann, bob } = pair();
  bob.handlers.set("reverse", () => Promise.reject(new CoterieError("OVERLOADED", "busy")));
  const members = [{ lacks: { items: 0 }, isDone: false }];
  expect(await ann.sync()).toMatchObject({ outcome: "timeout", members });
});

test.each([
  ["scanning", "takes long", () => new Promise<never>(() => undefined)],
  ["waiting", "fails", () => Promise.reject(new Obstacle("paused"))],
])("sync times out while %s if the scan here %s", async (phase, _, snapshot) => {
  const { ann } = pair();
  ann.data.snapshot = snapshot;
  expect(await ann.sync({ copies: 0 })).toMatchObject({ outcome: "timeout", phase });
});
