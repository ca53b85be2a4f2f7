import { valueBody } from "../../../../src/api/client/client.ts";
import {
  afterAll,
  beforeAll,
  beforeEach,
  describe,
  expect,
  onTestFinished,
  test,
  vi,
} from "vitest";
import type { Client } from "../../../../src/client/client.ts";
import type { SseEvent } from "../../../../src/api/reply.ts";
import type { Store } from "../../../../src/core/ports.ts";
import { encodeValue } from "../../../../src/core/value.ts";
import { WatchEvent } from "../../../../src/features/data/kv/watch.ts";
import type { RecordChange } from "../../../../src/features/data/records/changes.ts";
import { registerEntry, registerKeyRef } from "../../../../src/crdt/register.ts";
import { watchKeys } from "../../../../src/crdt/watch.ts";
import {
  ask,
  collect,
  errorCode,
  type Fixture,
  startFixture,
  until,
} from "../../../support/api-server.ts";
import { countWatches } from "../../../support/feature-context.ts";
import { receiveFromOther } from "../../../support/other-member.ts";
import { expectSchema } from "../../../support/schema-check.ts";
import { slowTest } from "../../../../harness/suite.ts";

let fixture: Fixture;
let client: Client;
let run = 0;
let ns = "";
let openWatches: () => number;

beforeAll(async () => {
  fixture = await startFixture();
  client = fixture.client;
  openWatches = countWatches(fixture.context.node);
});
afterAll(() => fixture.close());
beforeEach(() => {
  ns = `n${++run}`;
});

const text = (value: string) => ({ kind: "text" as const, bytes: Buffer.from(value) });
const put = (key: string, value: unknown): Promise<unknown> =>
  client.request("POST /v1/kv/{ns}", { ns, json: { ops: [{ key, value }] } });

async function take<T>(items: AsyncIterable<T>, count: number): Promise<T[]> {
  const taken: T[] = [];
  for await (const item of items) if (taken.push(item) === count) break;
  return taken;
}

describe("watch", () => {
  test("reports the new value of keys of every type once for each change, also removals and deletions", async () => {
    const events: WatchEvent[] = [];
    const abort = new AbortController();
    const watching = (async () => {
      const options = { signal: abort.signal };
      for await (const event of client.stream("GET /v1/watch/{ns}", {
        ns,
        query: { cursor: "0" },
        ...options,
      }))
        events.push(event);
    })();
    const seen: unknown[] = [];
    const next = async (work: Promise<unknown>): Promise<void> => {
      const before = events.length;
      await work;
      await until(() => events.length > before);
      const { type, key, deleted, value, values, fields, set, element } = events.at(-1)!;
      const held = values?.map((one) => one.value) ?? fields?.["a"]?.value ?? value;
      seen.push(
        [type, set ?? key, element, deleted ? "deleted" : held].filter((x) => x !== undefined),
      );
    };
    await next(client.request("PUT /v1/kv/{ns}/{key}", { ns, key: "r", ...valueBody(text("1")) }));
    await next(
      client.request("PUT /v1/multi/{ns}/{key}", { ns, key: "m", ...valueBody(text("1")) }),
    );
    await next(client.request("POST /v1/counter/{ns}/{key}", { ns, key: "c", json: { by: "5" } }));
    await next(client.request("POST /v1/counter/{ns}/{key}", { ns, key: "c", json: { by: "-7" } }));
    await next(client.request("DELETE /v1/counter/{ns}/{key}", { ns, key: "c" }));
    const change = (json: RecordChange) =>
      client.request("PATCH /v1/record/{ns}/{key}", { ns, key: "o", json });
    await next(change({ set: { a: [1] } }));
    await next(change({ unset: ["a"] }));
    await next(client.request("POST /v1/set/{ns}/{key}", { ns, key: "s", json: { add: ["x"] } }));
    await next(
      client.request("POST /v1/set/{ns}/{key}", { ns, key: "s", json: { remove: ["x"] } }),
    );
    await next(
      client.request("POST /v1/log/{ns}/{key}", { ns, key: "l", ...valueBody(text("1")) }),
    );
    await next(client.request("DELETE /v1/log/{ns}/{key}", { ns, key: "l" }));
    await next(client.request("DELETE /v1/multi/{ns}/{key}", { ns, key: "m" }));
    expect(seen).toEqual([
      ["register", "r", "1"],
      ["multi", "m", ["1"]],
      ["counter", "c", "5"],
      ["counter", "c", "-2"],
      ["counter", "c", "deleted"],
      ["record", "o", [1]],
      ["record", "o", "deleted"],
      ["set", "s", "x"],
      ["set", "s", "x", "deleted"],
      ["log", "l"],
      ["log", "l", "deleted"],
      ["multi", "m", "deleted"],
    ]);
    for (const event of events) expectSchema(WatchEvent, event);
    abort.abort();
    await expect(watching).rejects.toMatchObject({ code: "ABORTED" });
    expect(events).toHaveLength(seen.length);

    // from the beginning: each key once, as it is now
    const again: string[] = [];
    for await (const event of client.stream("GET /v1/watch/{ns}", { ns, query: { cursor: "0" } })) {
      again.push(`${event.type} ${event.deleted}`);
      if (again.length === 6) break;
    }
    expect(again).toEqual([
      "register false",
      "counter true",
      "record true",
      "set true",
      "log true",
      "multi true",
    ]);
  });

  test("reports a key with several live entries once for each new one, with all values", async () => {
    await client.request("PUT /v1/multi/{ns}/{key}", { ns, key: "m", ...valueBody(text("mine")) });
    const [body, other] = ["theirs", "again"].map((value) => encodeValue(text(value)));
    receiveFromOther(fixture.context, ns, [{ class: 2, type: "multi", key: "m", body }], 60_000);
    const events: string[][] = [];
    for await (const event of client.stream("GET /v1/watch/{ns}", {
      ns,
      query: { cursor: "0", types: "multi" },
    })) {
      events.push((event.values ?? []).map(({ value }) => String(value)));
      if (events.length === 1)
        receiveFromOther(
          fixture.context,
          ns,
          [{ class: 2, type: "multi", key: "m", body: other }],
          50_000,
          2n,
        );
      if (events.length === 2) break;
    }
    expect(events).toEqual([
      ["mine", "theirs"],
      ["mine", "again", "theirs"],
    ]);
  });

  test("gives a slow reader the last state of each key once in a page", async () => {
    for (const key of ["a", "b"])
      await client.request("POST /v1/counter/{ns}/{key}", { ns, key, json: { by: "1" } });
    const options = { prefix: "", cursor: "0", types: undefined };
    const events = watchKeys(fixture.context, ns, options, new AbortController().signal);
    const next = async (): Promise<unknown> => {
      const page: readonly SseEvent[] = (await events.next()).value ?? [];
      return page.map(({ data }) => JSON.parse(data) as WatchEvent).map((e) => [e.key, e.value]);
    };
    expect(await next()).toEqual([
      ["a", "1"],
      ["b", "1"],
    ]);
    for (const key of ["b", "c", "b"])
      await client.request("POST /v1/counter/{ns}/{key}", { ns, key, json: { by: "1" } });
    expect(await next()).toEqual([
      ["c", "1"],
      ["b", "3"],
    ]);
    await events.return();
  });

  test("passes an overwritten change only once a power failure cannot bring it back", async () => {
    for (const key of ["a", "b", "a"]) await put(key, 1);
    const flushed = vi.spyOn(fixture.context.state.signed as Store, "flushed");
    onTestFinished(() => flushed.mockRestore());
    const options = { prefix: "", cursor: "0", types: undefined };
    const watch = () => watchKeys(fixture.context, ns, options, new AbortController().signal);
    flushed.mockRejectedValueOnce(new Error("no power"));
    await expect(watch().next()).rejects.toThrow("no power");

    const events = watch();
    expect((await events.next()).value).toHaveLength(2);
    await put("a", 2);
    // A reader that has seen what a change overwrites does not wait for the disk.
    fixture.context.state.author.closeBatch();
    const waits = vi.spyOn(fixture.context.state.commits, "flushSuperseded");
    expect((await events.next()).value).toHaveLength(1);
    expect(waits).toHaveLastReturnedWith(undefined);
    await events.return();
  });

  test("is limited to the given types", async () => {
    await client.request("POST /v1/counter/{ns}/{key}", { ns, key: "c", json: { by: "1" } });
    await client.request("PUT /v1/kv/{ns}/{key}", { ns, key: "r", ...valueBody(text("1")) });
    for await (const event of client.stream("GET /v1/watch/{ns}", {
      ns,
      query: { cursor: "0", types: "multi,register" },
    })) {
      expect(event.type).toBe("register");
      break;
    }
  });

  test("reports changes from now on, with a prefix, and deletions", async () => {
    await put("a/0", "before");
    const watching = take(client.stream("GET /v1/watch/{ns}", { ns, query: { prefix: "a/" } }), 2);
    await until(() => openWatches() === 1);
    await put("b", "other");
    await put("a/1", { n: 1 });
    await client.request("DELETE /v1/kv/{ns}/{key}", { ns, key: "a/1" });
    const events = await watching;
    expect(events).toMatchObject([
      { namespace: ns, key: "a/1", deleted: false, value: { n: 1 } },
      { namespace: ns, key: "a/1", deleted: true },
    ]);
    for (const event of events) expectSchema(WatchEvent, event);
    await until(() => openWatches() === 0);
  });

  test("resumes after a cursor, and starts from the beginning with cursor 0", async () => {
    for (const key of ["a", "b", "c"]) await put(key, key);
    const all = await take(client.stream("GET /v1/watch/{ns}", { ns, query: { cursor: "0" } }), 3);
    expect(all.map(({ key }) => key)).toEqual(["a", "b", "c"]);
    const query = { cursor: all[0]!.cursor };
    const rest = await take(client.stream("GET /v1/watch/{ns}", { ns, query }), 2);
    expect(rest.map(({ key }) => key)).toEqual(["b", "c"]);
  });

  test("resumes a reconnecting EventSource after the last id it received, not at its first URL", async () => {
    const other = await startFixture();
    const opened = countWatches(other.context.node);
    for (const key of ["a", "b", "c"])
      await other.client.request("PUT /v1/kv/{ns}/{key}", { ns, key, ...valueBody(text("1")) });
    const query = { cursor: "0" };
    const all = await take(other.client.stream("GET /v1/watch/{ns}", { ns, query }), 3);
    await until(() => opened() === 0);
    const reconnected = ask(other.socketPath, "GET", `/v1/watch/${ns}?cursor=0`, {
      headers: { "last-event-id": all[1]!.cursor },
    });
    await until(() => opened() === 1);
    await other.close();
    const answer = await reconnected;
    expect(answer.headers["content-type"]).toBe("text/event-stream");
    const [id, data] = answer.text.split("\n");
    expect(id).toBe(`id: ${all[2]!.cursor}`);
    expect(JSON.parse(data!.slice("data: ".length))).toEqual(all[2]);
  });

  test("refuses a cursor if a deletion after it was collected", async () => {
    const watch = (cursor: string) =>
      client.stream("GET /v1/watch/{ns}", { ns, query: { cursor } });
    await put("gone", 1);
    const [written] = await take(watch("0"), 1);
    await client.request("DELETE /v1/kv/{ns}/{key}", { ns, key: "gone" });
    const [deleted] = await take(watch(written!.cursor), 1);
    await put("new", 1);
    const { state } = fixture.context;
    state.remove([...state.live(registerKeyRef(ns, "gone"))]);
    await expect(take(watch(written!.cursor), 1)).rejects.toMatchObject({ code: "BAD_CURSOR" });
    expect(await take(watch(deleted!.cursor), 1)).toMatchObject([{ key: "new" }]);
  });

  test("responds with a plain HTTP error to a wrong cursor", async () => {
    const answer = await ask(fixture.socketPath, "GET", `/v1/watch/${ns}?cursor=zzz`);
    expect([answer.status, errorCode(answer)]).toEqual([410, "BAD_CURSOR"]);
    const watching = collect(client.stream("GET /v1/watch/{ns}", { ns, query: { cursor: "zzz" } }));
    await expect(watching).rejects.toMatchObject({ code: "BAD_CURSOR" });
  });

  test("reports a failure within the stream, without a stack", async () => {
    await put("k", 1);
    const events = client
      .stream("GET /v1/watch/{ns}", { ns, query: { cursor: "0" } })
      [Symbol.asyncIterator]();
    expect((await events.next()).value).toMatchObject({ key: "k" });
    const failure = vi.spyOn(fixture.context.state, "feedPage").mockImplementation(() => {
      throw new Error("the store is gone");
    });
    await put("k", 2);
    await expect(events.next()).rejects.toMatchObject({
      code: "INTERNAL",
      message: "the store is gone",
    });
    failure.mockRestore();
    const logged = client.stream("GET /v1/logs", { query: { level: "error", tail: 1 } });
    const [record] = await collect(logged);
    expect(record?.fields).toMatchObject({ code: "INTERNAL", reason: "the store is gone" });
    expect(String(record?.fields["stack"])).toContain("watch.test.ts");
  });

  test("ends when the client aborts", async () => {
    const abort = new AbortController();
    const watching = collect(client.stream("GET /v1/watch/{ns}", { ns, signal: abort.signal }));
    await until(() => openWatches() === 1);
    abort.abort();
    await expect(watching).rejects.toMatchObject({ code: "ABORTED" });
    await until(() => openWatches() === 0);
  });

  test("ends when the client leaves the loop", async () => {
    await put("a", 1);
    const events = client
      .stream("GET /v1/watch/{ns}", { ns, query: { cursor: "0" } })
      [Symbol.asyncIterator]();
    await events.next();
    expect(openWatches()).toBe(1);
    await events.return?.();
    await until(() => openWatches() === 0);
  });

  slowTest("reads no further while the client does not read", async () => {
    const value = { kind: "bytes", bytes: Buffer.alloc(200_000) } as const;
    for (let index = 0; index < 200; index++) {
      await fixture.context.node.write(ns, [registerEntry(`k${index}`, value)]);
    }
    const reads = vi.spyOn(fixture.context.state, "live");
    const events = client
      .stream("GET /v1/watch/{ns}", { ns, query: { cursor: "0" } })
      [Symbol.asyncIterator]();
    await events.next();
    let before = -1;
    await until(() => {
      const isSame = reads.mock.calls.length === before;
      before = reads.mock.calls.length;
      return isSame;
    });
    expect(before).toBeLessThan(100);
    expect(await client.request("GET /v1/status")).toBeDefined();
    await events.return?.();
    reads.mockRestore();
  });
});
