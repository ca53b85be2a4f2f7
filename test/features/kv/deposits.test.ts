/** What clients see on a node that holds a deposit, or that gets both twins of a put. */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { NodeClient } from "../../../src/client/node-client.ts";
import { currentCursor, watchKeys } from "../../../src/crdt/watch.ts";
import { createReader } from "../../../src/features/hooks/event-reader.ts";
import { BackupReader } from "../../../src/features/backup/format.ts";
import type { HookSettings } from "../../../src/features/hooks/routes.ts";
import { lossesAtStop } from "../../../src/features/losses/saved-losses.ts";
import { timestampText } from "../../../src/state/hybrid-clock.ts";
import { expiryOf, withLifetime } from "../../../src/state/lifetimes.ts";
import { countValues } from "../../../src/state/namespaces.ts";
import type { State } from "../../../src/state/state.ts";
import { hold, type Twin, writeTwins } from "../../state/deposit-fixture.ts";
import { openState, register, somePeer, testWriter } from "../../state/fixture.ts";
import { ask, collect, type Fixture, startFixture } from "../../support/api-server.ts";
import { memoryStore } from "../../support/memory-store.ts";

const { signal } = new AbortController();
const key = "k";
/** Fixed timestamps give fixed hashes, so `writeTwins` takes the same time in every run. */
const atMs = Date.UTC(2025, 0);
const historyLimits = { ageMs: 2 ** 42, bytes: 1_000_000 };
const author = openState(memoryStore(), { writer: testWriter("ann") });
let fixture: Fixture;
let state: State;
let node: NodeClient;
let run = 0;
let ns = "";
let value = "";

beforeAll(async () => {
  fixture = await startFixture();
  ({ state } = fixture.context);
  node = new NodeClient(fixture.client);
  for (const each of [author, state]) each.keepHistory(historyLimits, atMs);
});
afterAll(() => fixture.close());
beforeEach(() => {
  ns = `n${++run}`;
  value = `deposited in ${ns}.`;
});

const write = (put = register(key, value)) => writeTwins(author, put, { atMs, namespace: ns });
const receive = (bundle: Uint8Array) => state.ingest(bundle, somePeer, Date.now());
const get = async (path: string) => (await ask(fixture.socketPath, "GET", `/v1/${path}`)).text;
const undo = () => fixture.client.request("POST /v1/undo/{ns}/{key}", { ns, key });
const versions = async () =>
  (await fixture.client.request("GET /v1/history/{ns}/{key}", { ns, key })).versions;
const values = async () => (await versions()).map((version) => version.value);
const explained = async () =>
  (await fixture.client.request("GET /v1/explain/{ns}/{key}", { ns, key })).types[0]?.entries[0];

async function backedUp(): Promise<string> {
  const reader = new BackupReader();
  const chunks = await collect(fixture.client.streamBytes("GET /v1/backup"));
  const records = chunks.flatMap((chunk) => reader.push(chunk));
  return Buffer.concat(
    records.flatMap((each) => (each.kind === "bundles" ? each.bundles : [])),
  ).toString();
}

describe.each(["is the first in its namespace", "replaces a value"])(
  "a held put that %s",
  (kind) => {
    beforeEach(() => {
      if (kind === "replaces a value") receive(write(register(key, "old")).batch);
      hold(state, write().deposit);
    });

    test.each(
      Object.entries<() => Promise<unknown>>({
        get: () => node.get(ns, key),
        list: () => get(`kv/${ns}`),
        snapshot: () => get(`snapshot/${ns}`),
        history: values,
        export: () => get("export"),
        backup: backedUp,
      }),
    )("is seen by %s", async (_name, read) => {
      expect(await read()).toContain(value);
    });

    test("is seen by explain", async () => {
      expect(await explained()).toMatchObject({ stamp: timestampText(author.clock.last) });
    });

    test("is in a namespace that is listed", () => {
      expect(state.namespaces()).toContain(ns);
    });

    test("precedes a write on its holder, whose undo brings it back", async () => {
      await node.put(ns, key, "later");
      expect(await node.get(ns, key)).toBe("later");
      await undo();
      expect(await node.get(ns, key)).toBe(value);
    });
  },
);

test("undo takes back a held put", async () => {
  receive(write(register(key, "old")).batch);
  hold(state, write().deposit);
  expect(await undo()).toMatchObject({ action: "restore", version: { value: "old" } });
});

test("the audit of a sync or farewell covers a held put", async () => {
  hold(state, write().deposit);
  (await fixture.context.node.publicData.snapshot({ scan: true, signal })).release();
  expect(countValues(state.signed, ns)).toBe(1);
});

test("the check at a stop, on which a later leave relies, covers a held put", async () => {
  // A namespace's first value would be redeemed by any count.
  receive(write(register("other", "v")).batch);
  hold(state, write().deposit);
  await lossesAtStop(fixture.context);
  expect(countValues(state.signed, ns)).toBe(2);
});

describe.each<[Twin, Twin, Twin]>([
  ["deposit", "batch", "deposit"],
  ["deposit", "batch", "batch"],
  ["batch", "deposit", "deposit"],
  ["batch", "deposit", "batch"],
])("if the %s comes before the %s, and the %s wins", (first, second, winner) => {
  const twinsOf = (put = register(key, value)) =>
    writeTwins(author, put, { atMs, namespace: ns, winner });

  test("history has one version, with its lifetime, and one undo takes it back", async () => {
    receive(write(register(key, "old")).batch);
    const twins = twinsOf(withLifetime(register(key, value), 2 ** 42));
    for (const twin of [first, second]) {
      receive(twins[twin]);
      expect(await versions()).toMatchObject([
        { value, expiresAt: atMs + 2 ** 42 },
        { value: "old" },
      ]);
    }
    await undo();
    expect(await values()).toEqual(["old", value, "old"]);
  });

  test("a write between the two stays the latest", async () => {
    const twins = twinsOf();
    receive(twins[first]);
    await node.put(ns, key, "later");
    receive(twins[second]);
    expect(await values()).toEqual(["later", value]);
  });

  test("the expiry of one deletes both", async () => {
    const put = withLifetime(register(key, value), 1_000);
    const twins = twinsOf(put);
    receive(twins[first]);
    await fixture.context.node.write(ns, [expiryOf(put, author.clock.last)]);
    receive(twins[second]);
    expect(await explained()).toMatchObject({ deletes: true });
    expect(await versions()).toMatchObject([{ deleted: true }, { value }]);
  });

  test("a watch gets one event, whether it is open, resumed or late", async () => {
    const watch = (cursor: string) =>
      watchKeys(fixture.context, ns, { prefix: "", types: undefined, cursor }, signal);
    const start = currentCursor(state);
    const open = watch(start);
    const twins = twinsOf();
    receive(twins[first]);
    const [event] = (await open.next()).value!;
    expect(event!.data).toContain(value);
    receive(twins[second]);
    await node.put(ns, "end", "v");
    const end = { data: expect.stringContaining('"end"') };
    expect(await nextPage(open)).toMatchObject([end]);
    expect(await nextPage(watch(event!.id))).toMatchObject([end]);
    expect(await nextPage(watch(start))).toMatchObject([event, end]);
  });

  test("a hook runs once, and one that has failed gets the same event again", async () => {
    const settings = { event: "change", namespace: ns } as HookSettings;
    const start = () =>
      createReader(fixture.context, { settings, position: undefined, onSkip: () => {} });
    const [hook, failed] = [start(), start()];
    const twins = twinsOf();
    receive(twins[first]);
    const events = await hook.read(10, signal);
    hook.confirm();
    await failed.read(10, signal);
    receive(twins[second]);
    expect(await failed.read(10, signal)).toEqual(events);
    await node.put(ns, "end", "v");
    expect(await hook.read(10, signal)).toEqual([expect.stringContaining('"end"')]);
  });
});

/** Also ends the watch. */
async function nextPage(watch: ReturnType<typeof watchKeys>) {
  const page = await watch.next();
  await watch.return();
  return page.value;
}
