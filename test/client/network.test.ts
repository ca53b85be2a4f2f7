/** The library's messages and members on one node. restarts.ci.test.ts has real daemons. */
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { connect as connectPage } from "../../src/browser.ts";
import { NodeClient } from "../../src/client/node-client.ts";
import { type Fixture, startFixture } from "../support/api-server.ts";
import { codedError } from "../support/coded-error.ts";
import { record } from "../support/recorded-stream.ts";

let fixture: Fixture;
let node: NodeClient;

beforeAll(async () => {
  fixture = await startFixture();
  node = new NodeClient(fixture.client);
});
afterAll(() => fixture.close());

describe.each(["a daemon", "an embedded node"])("on %s", (kind) => {
  const open = (closed?: AbortSignal): NodeClient =>
    new NodeClient(
      kind === "a daemon" ? fixture.client : (fixture.control.client as never),
      closed,
    );

  test("a value that is published after ready arrives as it was given", async () => {
    const on = open();
    const events = on.subscribe("新闻/a b");
    expect((await events.next()).value).toEqual({ kind: "ready" });
    const json = fc.jsonValue().map((value): unknown => JSON.parse(JSON.stringify(value)));
    const values = fc.oneof(json, fc.json(), fc.string({ unit: "binary" }), fc.uint8Array());
    const marked = new Uint8Array([0xff, ...Buffer.from("bytes"), 1]);
    const tricky = ["", "42", '"a"', "null", "\ufeff1", "你好", null, new Uint8Array(), marked];
    await fc.assert(
      fc.property(values, async (value) => {
        await on.publish("新闻/a b", value);
        expect((await events.next()).value).toEqual(expect.objectContaining({ value }));
      }),
      { examples: tricky.map((value): [unknown] => [value]), numRuns: 60 },
    );
    await events.return();
  });

  test("a silent subscription ends when the loop is left, its signal aborts, or the node stops", async () => {
    for await (const _ of open().subscribe("silent")) break;
    const end = new AbortController();
    const aborted = open().subscribe("silent", { signal: end.signal });
    const stopped = open(end.signal).subscribe("silent");
    await Promise.all([aborted.next(), stopped.next()]);
    end.abort();
    await codedError(() => aborted.next(), "ABORTED");
    expect(await stopped.next()).toEqual({ done: true, value: undefined });
  });

  test("a bad topic or value is refused", async () => {
    await codedError(() => open().subscribe("x".repeat(129)).next(), "BAD_REQUEST");
    await codedError(() => open().publish("t", new Map()), "BAD_VALUE");
    await codedError(() => open().publish("t", "x".repeat(40_000)), "TOO_LARGE");
  });
});

test("the library and other programs read each other's messages", async () => {
  const events = node.subscribe("plain");
  await events.next();
  const jpeg = new Uint8Array([0xff, 0xd8, 0xff]);
  for (const [body, value] of [
    ["open", "open"],
    ['{"a": 1}', { a: 1 }],
    [jpeg, jpeg],
  ] as const) {
    const type = "application/octet-stream";
    await node.client.request("POST /v1/events/{topic}", { topic: "plain", type, body });
    expect((await events.next()).value).toEqual(expect.objectContaining({ value }));
  }
  await events.return();

  const raw = record((signal) =>
    node.client.stream("GET /v1/events/{topic}", { topic: "raw", signal }),
  );
  await expect.poll(() => node.publish("raw", "open").then(() => raw[0]?.data)).toBe("open");
});

const unchanged = ["83e5172", "52371e2", "1.10", "-0", "42\n", " true", "12345678901234567890"];
test.each<[string, unknown]>([
  ...[...unchanged, '{"id": 12345678901234567890}', "[1e999]"].map((text): [string, string] => [
    text,
    text,
  ]),
  ["42", 42],
  ["1e+21", 1e21],
  ['{"celsius": 21.0, "id": 9007199254740991}\n', { celsius: 21, id: 9_007_199_254_740_991 }],
  ['"caf\\u00e9"', "café"],
])("the text %j of another program arrives as %j", async (body, value) => {
  await using events = node.subscribe("text");
  await events.next();
  await node.client.request("POST /v1/events/{topic}", { topic: "text", type: "text/plain", body });
  expect((await events.next()).value).toEqual(expect.objectContaining({ value }));
});

/** A node whose daemon answers with these lists of members in turn, and this stream. */
function nodeWith(lists: object[][], lines: object[]): NodeClient {
  const client = {
    request: async () => ({ members: lists.shift() }),
    async *stream() {
      yield* lines;
    },
  };
  return new NodeClient(client as never);
}

async function take<T>(items: AsyncIterable<T>, count: number): Promise<T[]> {
  const taken: T[] = [];
  for await (const item of items) if (taken.push(item) === count) break;
  return taken;
}

test("messages that a slow loop has missed are counted in a gap", async () => {
  const slow = nodeWith([[]], [{ author: "a", data: "last", missedAfter: 7 }]);
  expect(await take(slow.subscribe("t"), 3)).toEqual([
    { kind: "ready" },
    { kind: "message", author: "a", value: "last" },
    { kind: "gap", missed: 7 },
  ]);
});

test("members that come, go or change while followMembers starts are reported once, as they are", async () => {
  const [stays, leaves, joins] = ["stays", "leaves", "joins"].map((peerId) => ({ peerId }));
  const gone = { ...stays, gone: true };
  const lists = [
    [stays!, leaves!],
    [stays!, joins!],
  ];
  const lines = [{ ...stays, rttMs: 5 }, joins!, { ...leaves, gone: true }, gone];
  expect(await take(nodeWith(lists, lines).followMembers(), 4)).toEqual([
    { kind: "put", member: stays },
    { kind: "ready" },
    { kind: "put", member: joins },
    { kind: "delete", member: gone },
  ]);
});

test("withLease refuses mistakes at once instead of waiting", async () => {
  const work = (): never => expect.fail("the work must not run");
  const { hint } = await codedError(() => node.withLease("a", work), "NOT_FOUND");
  expect(hint).toContain('createCouncil("main"');
  await codedError(() => node.withLease("a", work, { ttlMs: "5s" as never }), "BAD_REQUEST");
  await codedError(() => node.withLease("a", work, { ttlMs: 5 }), "BAD_REQUEST");
  await codedError(() => node.withLease("a", Promise.resolve() as never), "BAD_REQUEST");
});

test("a page is told that its token covers no topics, members or leases", async () => {
  const page = connectPage({ url: "unused", token: "unused" });
  for (const call of [
    () => page.publish("t", 1),
    () => page.subscribe("t").next(),
    () => page.members(),
    () => page.followMembers().next(),
    () => page.withLease("a", () => undefined),
  ])
    await codedError(call, "REFUSED");
});

test("messages that never reached the node are a gap, after which the subscription stands", async () => {
  const message = { topic: "t", author: "ann", sentAt: 1, data: "next", afterLoss: true };
  const events = nodeWith([[]], [message]).subscribe("t");
  expect((await take(events, 4)).map(({ kind }) => kind)).toEqual([
    "ready",
    "gap",
    "ready",
    "message",
  ]);
});
