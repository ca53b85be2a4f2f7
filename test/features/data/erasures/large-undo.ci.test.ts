import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { valueBody } from "../../../../src/api/client/client.ts";
import { listPages } from "../../../../src/cli/listing.ts";
import { NodeClient } from "../../../../src/client/node-client.ts";
import { listErasures } from "../../../../src/features/data/erasures/restore.ts";
import { openHistory } from "../../../../src/features/framework/namespace-resolver.ts";
import { type Fixture, startFixture } from "../../../support/api-server.ts";

let fixture: Fixture;
let node: NodeClient;
const ns = "default";

beforeAll(async () => {
  fixture = await startFixture();
  fixture.context.state.history.start({ ageMs: 600_000, bytes: 1e8 }, Date.now());
  node = new NodeClient(fixture.client);
});
afterAll(() => fixture.close());

test("an undo of large records restores about a mebibyte at a time, and skips none", async () => {
  const keys = Array.from({ length: 40 }, (_, at) => `task/${10 + at}`);
  for (const key of keys) {
    await node.updateRecord(ns, key, { text: "x".repeat(60_000) });
    await node.deleteRecord(ns, key);
  }
  const listing = listPages({}, ({ after }) =>
    fixture.client.request("POST /v1/erasures/{ns}/undo", {
      ns,
      query: { type: "record", since: 0, ...(after && { after }) },
    }),
  );
  const pages = await Array.fromAsync(listing, ({ items }) => items.map(({ key }) => key));
  expect(Math.max(...pages.map((page) => page.length))).toBeLessThan(20);
  expect(pages.flat()).toEqual(keys);
  expect(await Array.fromAsync(node.listRecords(ns), ({ key }) => key)).toEqual(keys);
});

test("other work gets its turn while the removed elements of a large set are read", async () => {
  const elements = Array.from({ length: 2_500 }, (_, at) => `e${at}`);
  for (const change of ["addToSet", "removeFromSet"] as const)
    for (let at = 0; at < elements.length; at += 500)
      await node[change](ns, "tags", elements.slice(at, at + 500));
  const place = openHistory(fixture.context, { ns }, "read");
  // By this clock, every step takes a second.
  let nowMs = 0;
  const clock = {
    ...place.clock,
    monotonicMs: () => (nowMs += 1_000),
    sleep: vi.fn(async () => {}),
  };
  await listErasures({ ...place, clock, type: "set" }, "tags", new AbortController().signal);
  expect(clock.sleep).toHaveBeenCalledTimes(2);
  await fixture.client.request("POST /v1/erasures/{ns}/undo", {
    ns,
    query: { type: "set", key: "tags", since: 0 },
  });
  expect(await Array.fromAsync(node.listElements(ns, "tags"))).toHaveLength(elements.length);
});

test("a history of large values is listed whole", async () => {
  const expected: string[] = [];
  for (const key of ["large/a", "large/b"])
    for (let round = 0; round < 6; round++) {
      const value = valueBody({ kind: "text", bytes: Buffer.from(String(round).repeat(200_000)) });
      await fixture.client.request("PUT /v1/multi/{ns}/{key}", { ns, key, ...value });
      await fixture.client.request("DELETE /v1/multi/{ns}/{key}", { ns, key });
      expected.push(`${key} ${5 - round}`);
    }
  const listing = listPages({}, ({ after }) =>
    fixture.client.request("GET /v1/erasures/{ns}", {
      ns,
      query: { type: "multi", prefix: "large/", ...(after && { after }) },
    }),
  );
  const pages = await Array.fromAsync(listing, ({ items }) =>
    items.map(({ key, content }) => `${key} ${content.at(-2)}`),
  );
  expect(pages.flat()).toEqual(expected);
});
