import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { type ApiServer, startApiServer } from "../../src/api/server.ts";
import { createClient } from "../../src/client/client.ts";
import { CoterieError } from "../../src/core/errors.ts";
import type { FollowEvent } from "../../src/index.ts";
import { NodeClient } from "../../src/client/node-client.ts";
import { registerKeyRef } from "../../src/crdt/register.ts";
import { type Fixture, startFixture, until } from "../support/api-server.ts";
import { codedError } from "../support/coded-error.ts";
import { countWatches } from "../support/feature-context.ts";

let fixture: Fixture;
let server: ApiServer;
let node: NodeClient;
let openWatches: () => number;
let run = 0;
let ns = "";

beforeAll(async () => {
  fixture = await startFixture();
  openWatches = countWatches(fixture.context.node);
  node = new NodeClient(fixture.client);
  server = fixture.control;
});
afterAll(async () => {
  await server.stop();
  await fixture.close();
});
beforeEach(() => {
  ns = `n${++run}`;
});

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/** The events of a loop that goes on until the test ends. */
function follow(options: Parameters<NodeClient["follow"]>[1] = {}): FollowEvent[] {
  const events: FollowEvent[] = [];
  const end = new AbortController();
  onTestFinished(() => end.abort());
  const read = async (): Promise<void> => {
    for await (const event of node.follow(ns, { ...options, signal: end.signal })) {
      events.push(event);
    }
  };
  read().catch((error: unknown) => {
    if (!end.signal.aborted) throw error;
  });
  return events;
}

async function take<T>(items: AsyncIterable<T>, count: number): Promise<T[]> {
  const taken: T[] = [];
  for await (const item of items) if (taken.push(item) === count) break;
  return taken;
}

const isReady = (events: readonly FollowEvent[]): boolean => events.at(-1)?.kind === "ready";
const withoutCursor = (event: FollowEvent): unknown => ({ ...event, cursor: undefined });

describe("counters, sets and logs", () => {
  test.each([2 ** 53 - 1, 2n ** 53n + 1n, -(2n ** 64n) + 1n])(
    "every method reads a counter of %s exactly",
    async (value) => {
      expect(await node.addToCounter(ns, "c", value)).toBe(value);
      expect(await node.getCounter(ns, "c")).toBe(value);
      expect(await collect(node.listCounters(ns))).toEqual([{ key: "c", value }]);
      expect(await take(node.follow(ns), 1)).toMatchObject([{ value }]);
    },
  );

  test("a call with a bad argument or an unsupported option writes nothing", async () => {
    for (const by of [0.5, NaN, 2 ** 53, "1", null, { timeoutMs: 1 }] as never[])
      await codedError(() => node.addToCounter(ns, "k", by), "BAD_VALUE");
    await codedError(() => node.addToCounter(ns, "k", 10n ** 30n), "OVERFLOW");
    for (const bad of [undefined, 1, ["a", new Date(0)], Promise.resolve("a")] as never[]) {
      await codedError(() => node.addToSet(ns, "k", bad), "BAD_VALUE");
      await codedError(() => node.isInSet(ns, "k", bad), "BAD_VALUE");
    }
    for (const bad of ["", "\ud800"])
      await codedError(() => node.addToSet(ns, "k", ["a", bad]), "BAD_KEY");
    await codedError(() => node.addToCounter(ns, undefined as never), "BAD_REQUEST");
    await codedError(() => node.readLog(ns, "k", { limit: NaN }), "BAD_REQUEST");
    for (const options of [{ copies: 1 }, { ttlMs: 60_000 }] as never[]) {
      await codedError(() => node.addToCounter(ns, "k", 1, options), "BAD_REQUEST");
      for (const method of ["addToSet", "removeFromSet", "appendToLog"] as const)
        await codedError(() => node[method](ns, "k", "a", options), "BAD_REQUEST");
      for (const method of ["deleteCounter", "deleteLog"] as const)
        await codedError(() => node[method](ns, "k", options), "BAD_REQUEST");
    }
    await node.addToSet(ns, "k", []);
    expect(await take(node.follow(ns), 1)).toMatchObject([{ kind: "ready" }]);
  });

  const many = Array.from({ length: 1_020 }, (_, at) => String(10_000 + at));

  test("a set can be larger than a request or a page", async () => {
    await node.addToSet(ns, "s", many.values());
    expect(await collect(node.listElements(ns, "s"))).toEqual(many);
    await node.removeFromSet(ns, "s", many.slice(0, -1));
    expect(await collect(node.listElements(ns, "s"))).toEqual(many.slice(-1));
  });

  test("a log of several pages is read in order, whole or in part", async () => {
    const lines = { ns, key: "l", type: "text/plain", body: many.join("\n") };
    await node.client.request("POST /v1/log/{ns}/{key}/lines", lines);
    const all = await node.readLog(ns, "l");
    expect(all.map(({ value }) => value)).toEqual(many);
    expect(await node.readLog(ns, "l", { limit: 1_010 })).toEqual(all.slice(10));
    const before = all[10]!.position;
    expect(await node.readLog(ns, "l", { limit: 3, before })).toEqual(all.slice(7, 10));
    expect(await node.readLog(ns, "l", { limit: 0 })).toEqual([]);
  });
});

describe("values", () => {
  test.each([
    ["text", "Buy paint"],
    ["empty text", ""],
    ["text that looks like JSON", '{"a":1}'],
    ["bytes", Uint8Array.of(0, 255, 10)],
    ["an object", { done: false, tags: ["a"] }],
    ["null", null],
    ["a number", 0],
  ])("%s is read as it was written, alone and with others", async (_, value) => {
    await node.put(ns, "a/ü 1", value);
    await node.write(ns, { put: { b: value } });
    expect(await node.get(ns, "a/ü 1")).toEqual(value);
    expect(await collect(node.list(ns))).toEqual([
      { key: "a/ü 1", value },
      { key: "b", value },
    ]);
  });

  test("a key without a value is undefined, also after it was deleted", async () => {
    expect(await node.get(ns, "a")).toBeUndefined();
    await node.put(ns, "a", 1);
    await node.delete(ns, "a");
    expect(await node.get(ns, "a")).toBeUndefined();
  });

  test.each([
    ["undefined", undefined],
    ["a function", () => 1],
    ["a bigint", 1n],
    ["half a character", "\ud800"],
  ])("%s is refused", async (_, value) => {
    await expect(node.put(ns, "a", value)).rejects.toMatchObject({ code: "BAD_VALUE" });
    const writes = { put: { b: 1, a: value } };
    await expect(node.write(ns, writes)).rejects.toMatchObject({ code: "BAD_VALUE" });
    expect(await collect(node.list(ns))).toEqual([]);
  });

  test("several writes are made together or not at all", async () => {
    await node.put(ns, "old", 1);
    await node.write(ns, { put: { new: 2 }, delete: ["old"] });
    expect(await collect(node.list(ns))).toEqual([{ key: "new", value: 2 }]);
    const many = Object.fromEntries(
      Array.from({ length: 129 }, (_, index) => [`k${index}`, index]),
    );
    await expect(node.write(ns, { put: many })).rejects.toMatchObject({ code: "TOO_LARGE" });
    expect(await collect(node.list(ns, { prefix: "k" }))).toEqual([]);
  });
});

test("records have fields of all kinds, which are set and removed by themselves", async () => {
  const bytes = Uint8Array.of(1, 2);
  await node.updateRecord(ns, "task", { title: "Buy paint", done: false, bytes, old: 1 });
  await node.updateRecord(ns, "task", { done: true, old: undefined });
  expect(await node.getRecord(ns, "task")).toEqual({ title: "Buy paint", done: true, bytes });
  await node.updateRecord(ns, "other", { a: 1 });
  expect(await collect(node.listRecords(ns, { prefix: "ot" }))).toEqual([
    { key: "other", value: { a: 1 } },
  ]);
  await node.deleteRecord(ns, "task");
  expect(await node.getRecord(ns, "task")).toBeUndefined();
});

describe("follow", () => {
  test("has what keys of all types hold, says when that is complete, and goes on with changes", async () => {
    const { client } = node;
    const json = { add: ["red"] };
    await node.put(ns, "title", "Buy paint");
    await node.put(ns, "gone", 1);
    await node.delete(ns, "gone");
    await client.request("PUT /v1/multi/{ns}/{key}", {
      ns,
      key: "m",
      type: "text/plain",
      body: "x",
    });
    await node.updateRecord(ns, "o", { a: 1 });
    await client.request("POST /v1/counter/{ns}/{key}", { ns, key: "c", json: { by: 2 } });
    await client.request("POST /v1/set/{ns}/{key}", { ns, key: "s", json });
    await client.request("POST /v1/log/{ns}/{key}", {
      ns,
      key: "l",
      type: "text/plain",
      body: "1",
    });
    const edit = (at: number, text: string): Promise<unknown> => {
      const edits: [number, number, string][] = [[at, 0, text]];
      return client.request("POST /v1/doc/{ns}/{key}/edit", { ns, key: "d", json: { edits } });
    };
    await edit(0, "Dear ");
    const events = follow();
    await until(() => isReady(events));
    expect(events.slice(0, -1).map(withoutCursor)).toEqual([
      { kind: "put", type: "register", key: "title", value: "Buy paint" },
      { kind: "put", type: "multi", key: "m", value: ["x"] },
      { kind: "put", type: "set", key: "s", element: "red" },
      { kind: "put", type: "record", key: "o", value: { a: 1 } },
      { kind: "put", type: "counter", key: "c", value: 2 },
      { kind: "put", type: "log", key: "l", value: ["1"] },
      { kind: "put", type: "doc", key: "d", value: "Dear " },
    ]);
    const changes = events.length;
    await node.delete(ns, "title");
    await client.request("POST /v1/set/{ns}/{key}", { ns, key: "s", json: { remove: ["red"] } });
    await client.request("POST /v1/log/{ns}/{key}", {
      ns,
      key: "l",
      type: "text/plain",
      body: "2",
    });
    await edit(5, "all");
    await until(() => events.length === changes + 4);
    expect(events.slice(changes).map(withoutCursor)).toEqual([
      { kind: "delete", type: "register", key: "title" },
      { kind: "delete", type: "set", key: "s", element: "red" },
      { kind: "put", type: "log", key: "l", value: ["1", "2"] },
      { kind: "put", type: "doc", key: "d", value: "Dear all" },
    ]);
  });

  test("is limited to a prefix and to types", async () => {
    await node.write(ns, { put: { "a/1": 1, "b/1": 1 } });
    const json = { by: 1 };
    await node.client.request("POST /v1/counter/{ns}/{key}", { ns, key: "a/2", json });
    const events = follow({ prefix: "a/", types: ["register"] });
    await until(() => isReady(events));
    await node.write(ns, { put: { "b/2": 1, "a/3": 3 } });
    await until(() => events.length === 3);
    expect(events).toMatchObject([{ key: "a/1" }, { kind: "ready" }, { key: "a/3" }]);
  });

  test("goes on after the last event when the daemon is back, without a new snapshot", async () => {
    await node.put(ns, "a", 1);
    const events = follow();
    await until(() => isReady(events));
    await server.stop();
    server = await startApiServer({ ...fixture, ...fixture.context, version: "0.1.0" });
    await node.put(ns, "b", 2);
    await until(() => events.length === 3);
    expect(events[2]).toMatchObject({ kind: "put", key: "b", value: 2 });
  });

  test("goes on when the daemon is gone just when the items of a log are read", async () => {
    const append = (body: string) =>
      node.client.request("POST /v1/log/{ns}/{key}", { ns, key: "l", type: "text/plain", body });
    await append("1");
    const events = follow();
    await until(() => isReady(events));
    fixture.handlers.set("GET /v1/log/{ns}/{key}", () => {
      fixture.handlers.clear();
      throw new CoterieError("NOT_RUNNING", "no daemon answers");
    });
    await append("2");
    await until(() => events.length === 3);
    expect(events[2]).toMatchObject({ kind: "put", key: "l", value: ["1", "2"] });
  });

  test("begins again, and says so, when the node cannot tell what was deleted", async () => {
    await node.put(ns, "a", 1);
    const events = follow();
    await until(() => isReady(events));
    await node.put(ns, "b", 2);
    await until(() => events.length === 3);
    const { state } = fixture.context;
    const [row] = state.live(registerKeyRef(ns, "a"));
    state.remove([row!], true); // as a node does that was away for too long
    await until(() => events.length > 3 && isReady(events));
    expect(events.slice(3)).toMatchObject([{ kind: "reset" }, { key: "b" }, { kind: "ready" }]);
  });

  test("continues from the cursor of an earlier run", async () => {
    await node.put(ns, "a", 1);
    const [, ready] = await take(node.follow(ns), 2);
    await node.put(ns, "b", 2);
    const { cursor } = ready as { cursor: string };
    expect(await take(node.follow(ns, { cursor }), 1)).toMatchObject([{ key: "b" }]);
    const other = node.follow(ns, { cursor: `${"0".repeat(16)}-1` });
    const kinds = (await take(other, 4)).map(({ kind }) => kind);
    expect(kinds).toEqual(["reset", "put", "put", "ready"]);
  });

  test("closes its request when the loop is left", async () => {
    const events = node.follow(ns);
    expect((await events.next()).value).toMatchObject({ kind: "ready" });
    await until(() => openWatches() === 0); // those of other tests
    const change = events.next();
    await until(() => openWatches() === 1);
    await node.put(ns, "a", 1);
    await change;
    await events.return();
    await until(() => openWatches() === 0);
  });

  test("refuses options that are not those of the documentation", async () => {
    const types = "record" as never;
    await expect(collect(node.follow(ns, { types }))).rejects.toMatchObject({
      code: "BAD_REQUEST",
    });
  });

  test("fails at once if no daemon runs", async () => {
    const nobody = new NodeClient(createClient("/nowhere/control.sock"));
    await expect(take(nobody.follow(ns), 1)).rejects.toMatchObject({ code: "NOT_RUNNING" });
  });
});
