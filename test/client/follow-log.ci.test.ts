/** `followLog` on one node. restarts.ci.test.ts has real daemons. */
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { stampOf } from "../../harness/state.ts";
import type { LogEvent } from "../../src/client/follow-log.ts";
import { NodeClient } from "../../src/client/node-client.ts";
import { CoterieError } from "../../src/core/errors.ts";
import { limits } from "../../src/core/limits.ts";
import { encodeLogCheckpoint, logKeyRef } from "../../src/crdt/log.ts";
import { type Fixture, startFixture, until } from "../support/api-server.ts";
import { receiveFromOther } from "../support/other-member.ts";

let fixture: Fixture;
let node: NodeClient;
let run = 0;
let ns = "";

beforeAll(async () => {
  fixture = await startFixture();
  node = new NodeClient(fixture.client);
});
afterAll(() => fixture.close());
beforeEach(() => {
  ns = `n${++run}`;
});

const numbers = (from: number, to: number): number[] =>
  Array.from({ length: to - from }, (_, at) => from + at);
const valueOf = (event: LogEvent): unknown => (event.kind === "item" ? event.value : "reset");

async function append(...values: unknown[]): Promise<void> {
  for (const value of values) await node.appendToLog(ns, "log", value);
}

async function readUntil(last: unknown, options = {}): Promise<LogEvent[]> {
  const events: LogEvent[] = [];
  for await (const event of node.followLog(ns, "log", options)) {
    events.push(event);
    if (valueOf(event) === last) break;
  }
  return events;
}

const cursorAfter = async (last: unknown): Promise<string> =>
  (await readUntil(last)).at(-1)!.cursor!;
const valuesAfter = async (cursor: string | undefined, last: unknown): Promise<unknown[]> =>
  (await readUntil(last, { cursor })).map(valueOf);

/** Another member's items of an hour ago, which arrive only within its checkpoint. */
function receiveCheckpoint(...texts: string[]): void {
  const stamp = stampOf(Date.now() - 3_600_000);
  const items = texts.map((text, index) => ({ stamp, index, body: Buffer.from(`\u0001${text}`) }));
  const [body, range] = [encodeLogCheckpoint(items), { from: stamp, to: stamp }];
  receiveFromOther(fixture.context, ns, [{ class: 4, type: "log", key: "log", body, range }], 500);
}

async function appendUntilCompacted(from: number): Promise<number[]> {
  const values = numbers(from, limits.logCompactionItems + 20);
  await append(...values);
  await until(() => [...fixture.context.state.live(logKeyRef(ns, "log"))].length < 100);
  return values;
}

test("the tail comes first, then each new item, and a deletion at once", async () => {
  await append(1, 2);
  await using events = node.followLog(ns, "log", { tail: 1 });
  expect((await events.next()).value).toMatchObject({ kind: "item", value: 2 });
  await append(3);
  expect((await events.next()).value).toMatchObject({ kind: "item", value: 3 });
  await node.deleteLog(ns, "log");
  expect((await events.next()).value).toMatchObject({ kind: "reset" });
  await append(4);
  expect((await events.next()).value).toMatchObject({ kind: "item", value: 4 });
});

test("another member's deletion is reported at once", async () => {
  await append(1);
  await using events = node.followLog(ns, "log");
  await events.next();
  const deletion = {
    class: 4,
    type: "log",
    key: "log",
    epoch: stampOf(Date.now() - 1_000),
  } as const;
  receiveFromOther(fixture.context, ns, [deletion], 0);
  expect((await events.next()).value).toMatchObject({ kind: "reset" });
});

test("a cursor resumes with more items than the tail has, each once, though they were compacted", async () => {
  await append(0, 1, 2);
  const first = await readUntil(2);
  expect(first.map(({ cursor }) => typeof cursor)).toEqual(["undefined", "undefined", "string"]);
  const missed = await appendUntilCompacted(3);
  const resumed = await readUntil(missed.at(-1), { cursor: first[2]!.cursor, tail: 0 });
  expect(resumed.map(valueOf)).toEqual(missed);
  for (const at of [0, 100, missed.length - 22, missed.length - 2])
    expect(await valuesAfter(resumed[at]!.cursor, missed.at(-1))).toEqual(missed.slice(at + 1));
});

test("items that arrive late, and sort before the cursor, are not missed", async () => {
  await append("new");
  const cursor = await cursorAfter("new");
  receiveCheckpoint("a", "b", "c");
  const late = await readUntil("c", { cursor });
  expect(late.map(valueOf)).toEqual(["a", "b", "c"]);
  expect(await valuesAfter(late[0]!.cursor, "c")).toEqual(["b", "c"]);
});

test("a deletion after the cursor is reported once", async () => {
  await append(1);
  const cursor = await cursorAfter(1);
  await node.deleteLog(ns, "log");
  const [reset] = await readUntil("reset", { cursor });
  await append(2);
  expect(await valuesAfter(cursor, 2)).toEqual(["reset", 2]);
  expect(await valuesAfter(reset!.cursor, 2)).toEqual([2]);
});

test("a cursor of another log, or a damaged one, gives a reset and the tail", async () => {
  await append("other");
  const foreign = await cursorAfter("other");
  ns += "-next";
  await append(1, 2);
  const future = (await cursorAfter(2)).replace(/-\w+/, "-ffffffff");
  for (const cursor of [foreign, future, "", "x"])
    expect(await valuesAfter(cursor, 2)).toEqual(["reset", 1, 2]);
});

test("a daemon without cursors still gives items, and a deletion with the next one", async () => {
  fixture.handlers.set("GET /v1/log/{ns}/{key}/watch", () => {
    throw new CoterieError("NO_ROUTE", "there is no such path in this API");
  });
  onTestFinished(() => fixture.handlers.clear());
  await append(1);
  await using events = node.followLog(ns, "log");
  expect((await events.next()).value).toMatchObject({ value: 1 });
  await node.deleteLog(ns, "log");
  await append(2);
  expect((await events.next()).value).toEqual({ kind: "reset" });
  expect((await events.next()).value).toMatchObject({ value: 2 });
});
