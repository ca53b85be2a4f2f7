import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import * as Y from "yjs";
import { Prng } from "../../../../sim/engine/prng.ts";
import type { Client } from "../../../../src/client/client.ts";
import { CoterieError } from "../../../../src/core/errors.ts";
import { DocProvider } from "../../../../src/yjs.ts";
import { type Fixture, startFixture } from "../../../support/api-server.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { scaled } from "../../../../harness/suite.ts";
import { unreliable } from "../../../support/unreliable-client.ts";

let fixture: Fixture;
beforeAll(async () => {
  fixture = await startFixture();
});
afterAll(() => fixture.close());

function open(key: string, client: Client = fixture.client, doc = new Y.Doc()): DocProvider {
  const provider = new DocProvider({ node: { client }, namespace: "default", key, doc });
  onTestFinished(() => doc.destroy());
  return provider;
}

const untilSaved = (...providers: DocProvider[]) =>
  until("all are synced", () => providers.every(({ synced, hasUnsent }) => synced && !hasUnsent));

async function itemCount(key: string): Promise<number> {
  const input = { ns: "default", key, query: { limit: 10_000 } };
  return (await fixture.client.request("GET /v1/log/{ns}/{key}", input)).items.length;
}

const append = (key: string, body: Uint8Array | string, type = "application/octet-stream") =>
  fixture.client.request("POST /v1/log/{ns}/{key}", { ns: "default", key, type, body });

function contentOf(doc: Y.Doc): string {
  const entries = Object.entries(doc.getMap("map").toJSON()).toSorted(([a], [b]) =>
    a.localeCompare(b),
  );
  return JSON.stringify([entries, doc.getArray("array").toJSON(), doc.getText("text").toDelta()]);
}

function editAtRandom(doc: Y.Doc, prng: Prng, word: string): void {
  const [map, array, text] = [doc.getMap("map"), doc.getArray("array"), doc.getText("text")];
  const edits = [
    () => map.set(prng.pick(["a", "b"]), prng.chance(0.5) ? word : new Y.Text(word)),
    () => map.delete(prng.pick(["a", "b"])),
    () => array.insert(prng.below(array.length + 1), [word]),
    () => array.length > 0 && array.delete(prng.below(array.length)),
    () => text.insert(prng.below(text.length + 1), prng.chance(0.03) ? word.repeat(60_000) : word),
    () => text.length > 3 && text.delete(prng.below(text.length - 3), 3),
    () =>
      text.length > 5 &&
      text.format(prng.below(text.length - 5), 5, { bold: prng.pick([true, null]) }),
  ];
  prng.pick(edits)();
}

const firstSeed = Number(process.env["PROPERTY_SEED"]);

test.for(Array.from({ length: scaled(10) }, (_, index) => firstSeed + index))(
  "seed %i: after random edits, reloads, caches and disconnections, all equal plain Yjs",
  async (seed) => {
    const [prng, key] = [new Prng(seed), `random ${seed}`];
    const plain = new Y.Doc();
    let isBad = true;
    const client = unreliable(fixture.client, () => isBad && prng.chance(0.05));
    /** Each page has a cache, which may load before the provider has synced, or later. */
    const caches: Uint8Array[][] = [[], [], []];
    const loads: (() => void)[] = [];
    const openPage = (cache: Uint8Array[]): DocProvider => {
      const provider = open(key, client);
      provider.on("error", () => undefined);
      provider.doc.on("update", (update: Uint8Array, origin: unknown) => {
        if (origin !== "cache") cache.push(update);
        if (origin === null) Y.applyUpdate(plain, update);
      });
      const load = (): void => Y.applyUpdate(provider.doc, Y.mergeUpdates(cache), "cache");
      if (prng.chance(0.5)) load();
      else loads.push(load);
      return provider;
    };
    const pages = caches.map(openPage);
    for (let step = 0; step < 120; step++) {
      const at = prng.below(pages.length);
      const kind = prng.below(20);
      if (kind === 0) {
        pages[at]!.doc.destroy();
        pages[at] = openPage(caches[at]!);
      } else if (kind === 1) pages[at]!.disconnect();
      else if (kind < 5) pages[at]!.connect();
      else if (kind < 7) loads.shift()?.();
      else editAtRandom(pages[at]!.doc, prng, `<${step}>`);
      await new Promise((resolve) => void setTimeout(resolve, prng.below(12)));
    }
    isBad = false;
    for (const load of loads) load();
    for (const page of pages) page.connect();
    const all = [...pages, open(key)];
    await until("all equal plain Yjs", () => {
      const expected = contentOf(plain);
      return all.every(
        ({ doc, hasUnsent, synced }) => synced && !hasUnsent && contentOf(doc) === expected,
      );
    });
    expect(plain.store.clients.size).toBeGreaterThan(2);
    for (const page of all) page.destroy();
    const before = await itemCount(key);
    await untilSaved(open(key, fixture.client, plain));
    expect(await itemCount(key)).toBe(before);
  },
);

test("it has the events of y-websocket, and sends what was changed just before its end", async () => {
  const provider = open("events");
  const events: unknown[] = [];
  provider.on("status", ({ status }) => events.push(status));
  provider.on("sync", (isSynced) => events.push(isSynced));
  await new Promise((resolve) => provider.once("synced", resolve));
  provider.awareness.setLocalStateField("user", { name: "ann" });
  provider.doc.getMap("map").set("last", "words");
  provider.destroy();
  expect(events).toEqual(["connecting", "connected", true, false, "disconnected"]);
  const other = open("events");
  await until("it has arrived", () => other.doc.getMap("map").get("last") === "words");
});

test("items that are no updates are reported once, and skipped", async () => {
  const doc = new Y.Doc();
  doc.getText("text").insert(0, "valid");
  const update = Y.encodeStateAsUpdate(doc);
  await append("mixed", "a line", "text/plain");
  await append("mixed", update.subarray(0, -4));
  await append("mixed", new TextEncoder().encode("coterie/yjs-part/1"));
  await append("mixed", update);
  const provider = open("mixed");
  const codes: string[] = [];
  provider.on("error", ({ code }) => codes.push(code));
  await untilSaved(provider);
  provider.disconnect();
  provider.connect();
  await untilSaved(provider);
  expect(provider.doc.getText("text").toJSON()).toBe("valid");
  expect(codes).toEqual(["BAD_FORMAT", "BAD_FORMAT", "BAD_FORMAT"]);
});

test("a page whose change is refused says so, goes on following, and sends it later", async () => {
  let isFull = true;
  const request = (name: string, input: never) =>
    isFull && name.startsWith("POST")
      ? Promise.reject(new CoterieError("STATE_QUOTA", "the quota is full"))
      : fixture.client.request(name as "GET /v1/status", input);
  const [refused, other] = [open("full", { ...fixture.client, request } as Client), open("full")];
  const error = new Promise((resolve) => refused.on("error", resolve));
  refused.doc.getArray("array").push(["mine"]);
  expect(await error).toMatchObject({ code: "STATE_QUOTA" });
  other.doc.getArray("array").push(["theirs"]);
  await until("it follows", () => refused.doc.getArray("array").length === 2);
  expect([refused.synced, refused.hasUnsent]).toEqual([true, true]);
  isFull = false;
  await until("it is sent", () => other.doc.getArray("array").length === 2);
});

test("connection-close is emitted once for a failed attempt, and once for a disconnection", async () => {
  let requests = 0;
  const provider = open(
    "closing",
    unreliable(fixture.client, () => requests++ === 0),
  );
  const events: string[] = [];
  for (const name of ["connection-error", "connection-close"] as const)
    provider.on(name, () => events.push(name));
  await untilSaved(provider);
  expect(events.splice(0)).toEqual(["connection-error", "connection-close"]);
  provider.disconnect();
  await expect.poll(() => events).toEqual(["connection-close"]);
});

test("a log that lacks its first update does not count as empty", async () => {
  const [source, doc] = [new Y.Doc(), new Y.Doc()];
  onTestFinished(() => doc.destroy());
  const updates: Uint8Array[] = [];
  source.on("update", (update: Uint8Array) => updates.push(update));
  for (const card of [1, 2]) source.getArray().push([card]);
  await append("gap", updates[1]!);
  const provider = new DocProvider({
    node: fixture,
    namespace: "default",
    key: "gap",
    doc,
  });
  await expect.poll(() => provider.waiting?.reason).toBe("incomplete");
  await append("gap", updates[0]!);
  await untilSaved(provider);
  expect([provider.waiting, doc.getArray().toArray()]).toEqual([undefined, [1, 2]]);
});
